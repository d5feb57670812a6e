//! Finds all commands that a script can call, without running it. A follower needs them to mark only the keys of
//! the script (rule F3), and the shard worker to run a short script itself (rule G4).
//!
//! The analysis follows all paths through the bytecode, with a [`Kind`] instead of a value in each register. In
//! `local key = KEYS[1] redis.call('SET', key, 1 + 1)`, it finds a call of `SET` with an item of `KEYS` and another
//! value. It must see each use of `redis.call` and `KEYS`. So it gives up, by returning `None`, if one of them can reach
//! a place that it does not follow: a table, the argument or result of a function, or an operand of a metamethod.
//! `docs/consensus.md` has the proof. No result of a script depends on its outline.

use super::bytecode::{FIRST_CONSTANT, Instruction, Op, Prototype};
use std::collections::BTreeSet;

/// A longer script is not analysed.
pub const OUTLINED_BYTES_MAX: usize = 32 * 1024;
/// The analysis gives up after it has visited this number of instructions. It visits a loop several times.
const VISITS_MAX: usize = 8192;
/// No command has a longer name. The limit keeps an outline small, because each call has a copy of its name.
const NAME_BYTES_MAX: usize = 32;
/// The names and arguments of all calls. The worker reads them for each request that it marks (rule G4), even those
/// that never run, and the limit of the catalog does not count their memory.
const WORDS_MAX: usize = 256;
/// The limits of [`Outline::is_short`]: the instructions, and the items of the table that the script returns.
const SHORT_INSTRUCTIONS_MAX: usize = 256;
const SHORT_ITEMS_MAX: usize = 8;

/// What a script can do, whatever its arguments and the data are.
#[derive(Debug, PartialEq, Eq)]
pub struct Outline {
    /// Each command that the script can run matches one of these calls.
    pub calls: Vec<CallSite>,
    /// Whether the Lua code takes microseconds and little stack, if its arguments and replies are small. It has no
    /// loop and no function, so each call runs at most once. It joins no strings and nests no tables, by which a few
    /// instructions could double a size again and again.
    pub is_short: bool,
}

/// A use of `redis.call` or `redis.pcall`.
#[derive(Debug, PartialEq, Eq)]
pub struct CallSite {
    /// The name of the command.
    pub name: Box<[u8]>,
    /// For each argument after the name, whether it is certain to be an item of `KEYS`.
    pub is_key: Vec<bool>,
    /// Whether the last argument stands for any number of them, as with `unpack`.
    pub is_open: bool,
}

/// What is known about a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind<'a> {
    /// Any value that is not [`Kind::is_guarded`].
    Other,
    Text(&'a [u8]),
    /// An item of `KEYS`, or nil, which no command accepts.
    Key,
    /// The library `math`.
    Math,
    /// A native function that is fast, and returns no more than its arguments or two numbers.
    Fast,
    Unpack,
    /// `ipairs` or `pairs`, and the function that they return.
    Pairs,
    Next,
    /// The table `KEYS`.
    Keys,
    /// The library `redis`.
    Redis,
    /// `redis.call` or `redis.pcall`.
    Command,
    /// Any value at all, because paths with different values have met.
    Unknown,
}

impl<'a> Kind<'a> {
    /// Whether code with this value could run a command or change `KEYS`.
    fn is_guarded(self) -> bool {
        matches!(self, Kind::Keys | Kind::Redis | Kind::Command | Kind::Unknown)
    }

    /// The kind that includes both.
    fn or(self, other: Kind<'a>) -> Kind<'a> {
        match self.is_guarded() || other.is_guarded() {
            _ if self == other => self,
            true => Kind::Unknown,
            false => Kind::Other,
        }
    }

    /// The sandbox lets no script change a global or a library. A name that is missing here is `Unknown`: `_G` and
    /// `loadstring` lead to `redis`, and so could a global of a later release.
    fn of_global(name: &[u8]) -> Kind<'a> {
        match name {
            b"KEYS" => Kind::Keys,
            b"redis" | b"server" => Kind::Redis,
            b"math" => Kind::Math,
            b"unpack" => Kind::Unpack,
            b"ipairs" | b"pairs" => Kind::Pairs,
            b"tonumber" | b"tostring" | b"type" => Kind::Fast,
            b"ARGV" | b"assert" | b"bit" | b"cjson" | b"cmsgpack" | b"error" | b"next" | b"pcall"
            | b"select" | b"string" | b"struct" | b"table" => Kind::Other,
            _ => Kind::Unknown,
        }
    }

    /// The kind of `self[field]`.
    fn index(self, field: Kind<'a>) -> Option<Kind<'a>> {
        Some(match (self, field) {
            (Kind::Keys, _) => Kind::Key,
            (Kind::Redis, Kind::Text(b"call" | b"pcall")) => Kind::Command,
            (Kind::Redis, Kind::Text(b"error_reply" | b"status_reply" | b"replicate_commands")) => Kind::Fast,
            (Kind::Redis, Kind::Text(_)) => Kind::Other,
            (Kind::Math, _) => Kind::Fast,
            _ if self.is_guarded() || field.is_guarded() => return None,
            _ => Kind::Other,
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Register<'a> {
    kind: Kind<'a>,
    /// Whether a closure shares the variable. The closure was analysed with `kind` and can run at any later time, so
    /// `kind` must include each value that either function assigns.
    is_captured: bool,
}

/// The registers of a function before an instruction.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Frame<'a> {
    registers: Vec<Register<'a>>,
    /// After a call with any number of results: the register of the first, whose kind stands for all of them.
    open: Option<usize>,
}

impl<'a> Frame<'a> {
    fn get(&self, at: usize) -> Option<Kind<'a>> {
        Some(self.registers.get(at)?.kind)
    }

    fn set(&mut self, at: usize, kind: Kind<'a>) -> Option<()> {
        let register = self.registers.get_mut(at)?;
        if !register.is_captured {
            register.kind = kind;
        }
        (register.kind.or(kind) == register.kind).then_some(())
    }

    fn fill(&mut self, mut range: impl Iterator<Item = usize>, kind: Kind<'a>) -> Option<()> {
        range.try_for_each(|at| self.set(at, kind))
    }

    /// Returns the values from `first` on. Lua encodes their `count` as one more, or as 0 for all up to the top.
    fn list(&mut self, first: usize, count: usize) -> Option<Vec<Kind<'a>>> {
        let end = if count == 0 {
            self.open.take()? + 1
        } else {
            first + count - 1
        };
        (first..end).map(|at| self.get(at)).collect()
    }

    /// Stores results from `first` on, with a `count` as in [`Frame::list`].
    fn set_list(&mut self, first: usize, count: usize, kind: Kind<'a>) -> Option<()> {
        self.open = (count == 0).then_some(first);
        self.fill(first..first + count.checked_sub(1).unwrap_or(1), kind)
    }

    /// Includes another path to the same instruction. Returns whether that has changed anything.
    fn merge(&mut self, other: &Frame<'a>) -> Option<bool> {
        let mut has_changed = false;
        for (own, other) in self.registers.iter_mut().zip(&other.registers) {
            let (kind, is_captured) = (own.kind.or(other.kind), own.is_captured || other.is_captured);
            if [*own, *other]
                .iter()
                .any(|one| one.is_captured && one.kind != kind)
            {
                return None;
            }
            let merged = Register { kind, is_captured };
            has_changed |= std::mem::replace(own, merged) != merged;
        }
        (self.open == other.open).then_some(has_changed)
    }
}

/// Checks that values may go to a place that the analysis does not follow. They come back as [`Kind::Other`].
fn release<'a>(kinds: &[Kind<'a>]) -> Option<Kind<'a>> {
    (!kinds.iter().any(|kind| kind.is_guarded())).then_some(Kind::Other)
}

/// A function, and the kinds of the variables that it has captured.
struct Closure<'p, 'a> {
    prototype: &'p Prototype<'a>,
    upvalues: Vec<Kind<'a>>,
}

struct Analysis {
    outline: Outline,
    visits_left: usize,
    words_left: usize,
}

impl Outline {
    /// Analyses the result of `lua_dump`. Returns `None` if the script may be able to run other commands.
    pub(super) fn of(dump: &[u8]) -> Option<Outline> {
        let prototype = &Prototype::parse(dump)?;
        let mut analysis = Analysis {
            outline: Outline {
                calls: Vec::new(),
                is_short: has_short_code(&prototype.code),
            },
            visits_left: VISITS_MAX,
            words_left: WORDS_MAX,
        };
        analysis.function(&Closure {
            prototype,
            upvalues: Vec::new(),
        })?;
        Some(analysis.outline)
    }
}

/// Checks the instructions for [`Outline::is_short`]. [`Analysis::call`] checks the functions that they call.
fn has_short_code(code: &[Instruction]) -> bool {
    let is_short = |(pc, instruction): (usize, &Instruction)| match instruction.op {
        Op::Concat | Op::SetTable | Op::ForLoop | Op::TForLoop | Op::Closure => false,
        Op::Jmp => instruction.target(pc) > Some(pc),
        Op::SetList => code.get(pc + 1).is_some_and(|next| next.op == Op::Return),
        Op::NewTable => instruction.b <= SHORT_ITEMS_MAX,
        _ => true,
    };
    code.len() <= SHORT_INSTRUCTIONS_MAX && code.iter().enumerate().all(is_short)
}

impl Analysis {
    /// Visits instructions until the frame of each one includes all paths to it. The lowest one comes first, so code
    /// without loops is visited once.
    fn function(&mut self, closure: &Closure<'_, '_>) -> Option<()> {
        let Prototype { code, registers, .. } = closure.prototype;
        let registers = vec![
            Register {
                kind: Kind::Other,
                is_captured: false
            };
            *registers
        ];
        let mut frames = vec![None; code.len()];
        *frames.first_mut()? = Some(Frame {
            registers,
            open: None,
        });
        let mut waiting = BTreeSet::from([0]);
        while let Some(pc) = waiting.pop_first() {
            self.visits_left = self.visits_left.checked_sub(1)?;
            for (next, frame) in self.successors(closure, pc, frames[pc].clone()?)? {
                let has_changed = match frames.get_mut(next)? {
                    Some(known) => known.merge(&frame)?,
                    unvisited => unvisited.replace(frame).is_none(),
                };
                waiting.extend(has_changed.then_some(next));
            }
        }
        Some(())
    }

    /// Returns the instructions that can follow the one at `pc`, each with its frame.
    fn successors<'a>(
        &mut self,
        closure: &Closure<'_, 'a>,
        pc: usize,
        mut frame: Frame<'a>,
    ) -> Option<Vec<(usize, Frame<'a>)>> {
        let instruction @ Instruction { op, a, b, c, .. } = closure.prototype.code[pc];
        if op == Op::Closure {
            return Some(vec![(self.closure(closure, pc, &mut frame)?, frame)]);
        }
        self.execute(closure, instruction, &mut frame)?;
        Some(match op {
            Op::Return => Vec::new(),
            Op::Jmp | Op::ForPrep => vec![(instruction.target(pc)?, frame)],
            Op::LoadBool if c != 0 => vec![(pc + 2, frame)],
            Op::Compare | Op::Test | Op::TForLoop => vec![(pc + 1, frame.clone()), (pc + 2, frame)],
            Op::TestSet => {
                let skipped = (pc + 2, frame.clone());
                frame.set(a, frame.get(b)?)?;
                vec![(pc + 1, frame), skipped]
            }
            Op::ForLoop => {
                let ended = (pc + 1, frame.clone());
                frame.set(a + 3, Kind::Other)?;
                vec![(instruction.target(pc)?, frame), ended]
            }
            _ => vec![(pc + 1, frame)],
        })
    }

    /// Applies the effects that an instruction has on all of its paths.
    fn execute<'a>(
        &mut self,
        closure: &Closure<'_, 'a>,
        instruction: Instruction,
        frame: &mut Frame<'a>,
    ) -> Option<()> {
        let Instruction { op, a, b, c, bx } = instruction;
        let Closure { prototype, upvalues } = closure;
        let constant = |at: usize| Some(prototype.strings.get(at)?.map_or(Kind::Other, Kind::Text));
        let operand = |at: usize| at.checked_sub(FIRST_CONSTANT).map_or(frame.get(at), constant);
        let (in_a, in_b, in_c) = (operand(a), operand(b), operand(c));
        match op {
            Op::Move => frame.set(a, in_b?),
            Op::LoadK => frame.set(a, constant(bx)?),
            Op::LoadBool | Op::NewTable => frame.set(a, Kind::Other),
            Op::LoadNil => frame.fill(a..=b, Kind::Other),
            Op::GetUpval => frame.set(a, *upvalues.get(b)?),
            Op::SetUpval => (upvalues.get(b)?.or(in_a?) == upvalues[b]).then_some(()),
            Op::GetGlobal => frame.set(a, Kind::of_global((*prototype.strings.get(bx)?)?)),
            Op::GetTable => frame.set(a, in_b?.index(in_c?)?),
            Op::SetTable => release(&[in_a?, in_b?, in_c?]).map(drop),
            Op::Method => frame.fill(a..=a + 1, release(&[in_b?, in_c?])?),
            Op::Binary => frame.set(a, release(&[in_b?, in_c?])?),
            // `KEYS` has no metatable, so `#KEYS` calls no code.
            Op::Unary if in_b? == Kind::Keys => frame.set(a, Kind::Other),
            Op::Unary => frame.set(a, release(&[in_b?])?),
            Op::Compare => release(&[in_b?, in_c?]).map(drop),
            Op::Concat => {
                let joined = release(&frame.list(b, c + 2 - b)?)?;
                frame.fill((b..=c).chain([a]), joined)
            }
            Op::Call => self.call(instruction, frame),
            Op::Return => release(&frame.list(a, b)?).map(drop),
            Op::ForPrep | Op::ForLoop => frame.fill(a..a + 3, Kind::Other),
            Op::TForLoop => {
                let item = match frame.list(a, 4)?[..] {
                    [Kind::Next, Kind::Keys, Kind::Other] => Kind::Key,
                    ref others => release(others)?,
                };
                frame.fill(a + 2..frame.registers.len(), Kind::Unknown)?;
                frame.fill(a + 2..=a + 3, Kind::Other)?;
                frame.fill(a + 4..a + 3 + c, item)
            }
            // With `c` of 0, the next word is a number instead of an instruction.
            Op::SetList if c != 0 => release(&frame.list(a, if b == 0 { 0 } else { b + 2 })?).map(drop),
            Op::Close => {
                let closed = frame.registers.get_mut(a..)?;
                closed
                    .iter_mut()
                    .for_each(|register| register.is_captured = false);
                Some(())
            }
            Op::Vararg => frame.set_list(a, b, Kind::Other),
            Op::Jmp | Op::Test | Op::TestSet => Some(()),
            Op::SetGlobal | Op::SetList | Op::Closure => None,
        }
    }

    fn call(&mut self, Instruction { a, b, c, .. }: Instruction, frame: &mut Frame<'_>) -> Option<()> {
        let (function, arguments) = (frame.get(a)?, frame.list(a + 1, b)?);
        self.outline.is_short &= matches!(function, Kind::Command | Kind::Fast);
        // The called function uses these registers.
        frame.fill(a..frame.registers.len(), Kind::Unknown)?;
        let result = match (function, &arguments[..]) {
            (Kind::Command, [Kind::Text(name), rest @ ..]) if name.len() <= NAME_BYTES_MAX => {
                self.record(CallSite {
                    name: (*name).into(),
                    is_key: rest.iter().map(|kind| *kind == Kind::Key).collect(),
                    is_open: b == 0,
                })?;
                Kind::Other
            }
            (Kind::Unpack, [Kind::Keys, ..]) => Kind::Key,
            (Kind::Pairs, [Kind::Keys]) if c == 4 => {
                let mut results = (a..).zip([Kind::Next, Kind::Keys, Kind::Other]);
                return results.try_for_each(|(at, kind)| frame.set(at, kind));
            }
            _ => release(&[function]).and(release(&arguments))?,
        };
        frame.set_list(a, c, result)
    }

    /// Each visit of a loop finds its calls again. Only a short script keeps equal calls, because their work is added up.
    fn record(&mut self, call: CallSite) -> Option<()> {
        if self.outline.is_short || !self.outline.calls.contains(&call) {
            self.words_left = self.words_left.checked_sub(1 + call.is_key.len())?;
            self.outline.calls.push(call);
        }
        Some(())
    }

    /// Analyses the function that the instruction at `pc` creates. Returns the position of the next instruction,
    /// which follows one word for each captured variable.
    fn closure<'a>(&mut self, parent: &Closure<'_, 'a>, pc: usize, frame: &mut Frame<'a>) -> Option<usize> {
        let Prototype { code, children, .. } = parent.prototype;
        let prototype = children.get(code[pc].bx)?;
        // First, because a recursive function captures its own variable.
        frame.set(code[pc].a, Kind::Other)?;
        let capture = |word: &Instruction| match word.op {
            Op::Move => {
                frame.registers.get_mut(word.b)?.is_captured = true;
                frame.get(word.b)
            }
            _ => parent.upvalues.get(word.b).copied(),
        };
        let next = pc + 1 + prototype.upvalues;
        let upvalues = code
            .get(pc + 1..next)?
            .iter()
            .map(capture)
            .collect::<Option<_>>()?;
        self.function(&Closure { prototype, upvalues })?;
        Some(next)
    }
}
