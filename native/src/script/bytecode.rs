//! Decodes the functions that `lua_dump` writes. The format is that of `ldump.c` and `lopcodes.h` of Lua 5.1.

/// The signature, the version and the sizes of types. They are those of this process, which has compiled the code.
const HEADER_BYTES: usize = 12;

/// An operand from this number on names a constant instead of a register.
pub const FIRST_CONSTANT: usize = 256;

/// The operations of Lua. Those that only compute a number or a condition from their operands share a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[rustfmt::skip]
pub enum Op {
    Move, LoadK, LoadBool, LoadNil, GetUpval, GetGlobal, GetTable, SetGlobal, SetUpval, SetTable, NewTable, Method,
    Binary, Unary, Concat, Jmp, Compare, Test, TestSet, Call, Return, ForLoop, ForPrep, TForLoop, SetList, Close,
    Closure, Vararg,
}

/// By opcode. A tail call counts as a call, because a `Return` follows it.
#[rustfmt::skip]
const OPS: [Op; 38] = {
    use Op::*;
    [
        Move, LoadK, LoadBool, LoadNil, GetUpval, GetGlobal, GetTable, SetGlobal, SetUpval, SetTable, NewTable, Method,
        Binary, Binary, Binary, Binary, Binary, Binary, Unary, Unary, Unary, Concat, Jmp, Compare, Compare, Compare,
        Test, TestSet, Call, Call, Return, ForLoop, ForPrep, TForLoop, SetList, Close, Closure, Vararg,
    ]
};

/// An operation with its operands, which have the names of `lopcodes.h`.
#[derive(Clone, Copy, Debug)]
pub struct Instruction {
    pub op: Op,
    pub a: usize,
    pub b: usize,
    pub c: usize,
    /// `b` and `c` as one number.
    pub bx: usize,
}

impl Instruction {
    /// The position at which a jump at `pc` continues.
    pub fn target(self, pc: usize) -> Option<usize> {
        const BIAS: usize = (1 << 17) - 1;
        (pc + 1 + self.bx).checked_sub(BIAS)
    }
}

/// A compiled function.
#[derive(Debug)]
pub struct Prototype<'a> {
    pub upvalues: usize,
    pub registers: usize,
    pub code: Vec<Instruction>,
    /// The constants. `None` for those that are no strings.
    pub strings: Vec<Option<&'a [u8]>>,
    /// The functions that are defined inside of this one.
    pub children: Vec<Prototype<'a>>,
}

impl<'a> Prototype<'a> {
    /// Decodes the result of `lua_dump`.
    pub fn parse(dump: &'a [u8]) -> Option<Prototype<'a>> {
        Reader(dump.get(HEADER_BYTES..)?).prototype()
    }
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }

    fn word(&mut self) -> Option<usize> {
        Some(u32::from_ne_bytes(self.array()?) as usize)
    }

    /// Returns a string without the zero byte at its end.
    fn string(&mut self) -> Option<&'a [u8]> {
        let length = usize::from_ne_bytes(self.array()?);
        self.0.split_off(..length)?.get(..length.saturating_sub(1))
    }

    fn list<T>(&mut self, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.word()?).map(|_| item(self)).collect()
    }

    fn instruction(&mut self) -> Option<Instruction> {
        let word = self.word()?;
        Some(Instruction {
            op: *OPS.get(word & 63)?,
            a: word >> 6 & 255,
            b: word >> 23,
            c: word >> 14 & 511,
            bx: word >> 14,
        })
    }

    fn constant(&mut self) -> Option<Option<&'a [u8]>> {
        match self.array::<1>()?[0].into() {
            mlua_sys::LUA_TNIL => Some(None),
            mlua_sys::LUA_TBOOLEAN => self.array::<1>().map(|_| None),
            mlua_sys::LUA_TNUMBER => self.array::<8>().map(|_| None),
            _ => self.string().map(Some),
        }
    }

    fn prototype(&mut self) -> Option<Prototype<'a>> {
        let _name_and_lines = (self.string()?, self.word()?, self.word()?);
        let [upvalues, _parameters, _is_vararg, registers] = self.array()?.map(usize::from);
        let prototype = Prototype {
            upvalues,
            registers,
            code: self.list(Self::instruction)?,
            strings: self.list(Self::constant)?,
            children: self.list(Self::prototype)?,
        };
        let _lines = self.list(Self::word)?;
        let _variables = self.list(|reader| Some((reader.string()?, reader.word()?, reader.word()?)))?;
        let _upvalue_names = self.list(Self::string)?;
        Some(prototype)
    }
}
