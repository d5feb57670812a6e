//! Random requests from templates. Each command has a line, in the notation of a usage text.
//!
//! `<name>` is a random argument of this kind. `[a|b]` is one of these or nothing, `{a|b}` one of these, and
//! `(...)` a group. A `+` after an argument or a group repeats it. All other text is literal.

// Each program that includes this module uses only a part of it.
#![allow(dead_code)]

mod args;
mod grammar;
mod templates;

use holdfast::command::{Spec, table};
use holdfast::random::Rng;
use holdfast::version::LOCAL;
use std::collections::HashMap;

pub use args::Scene;
use grammar::Template;

/// The arguments of a request.
pub type Request = Vec<Vec<u8>>;

/// A command with its template.
pub struct Row {
    /// Its row in the command table.
    pub spec: &'static Spec,
    /// The pool of keys that it uses most of the time.
    pool: &'static str,
    template: Template,
}

/// All commands that have a template.
pub struct Requests {
    pub rows: Vec<Row>,
}

impl Requests {
    /// Parses the templates. Panics if a command that writes has no template, or if a template has an unknown
    /// command.
    pub fn new() -> Requests {
        let mut templates: HashMap<&str, (&str, &str)> = HashMap::new();
        for (pool, commands) in templates::ALL {
            for (name, text) in *commands {
                let before = templates.insert(name, (pool, text));
                assert!(before.is_none(), "{name} has two templates");
            }
        }
        let mut rows = Vec::new();
        for spec in table(LOCAL) {
            let Some((pool, text)) = templates.remove(spec.name) else {
                assert!(
                    !spec.write,
                    "{} writes and has no template: add a line to tests/integration/requests/templates.rs",
                    spec.name
                );
                continue;
            };
            let template = Template::parse(text);
            rows.push(Row { spec, pool, template });
        }
        Requests { rows }
    }

    /// Creates a request for this row.
    pub fn make(&self, row: usize, rng: &mut Rng, scene: &Scene<'_>) -> Request {
        let Row { spec, pool, template } = &self.rows[row];
        let mut request = vec![spec.name.to_ascii_uppercase().into_bytes()];
        template.write(
            rng,
            &mut |rng, kind| args::arg(kind, pool, rng, scene),
            &mut request,
        );
        request
    }

    /// Positions of the rows for which `choose` returns true.
    pub fn chosen(&self, choose: impl Fn(&Spec) -> bool) -> Vec<usize> {
        (0..self.rows.len())
            .filter(|&row| choose(self.rows[row].spec))
            .collect()
    }
}

/// Formats a request for messages.
pub fn printed(request: &Request) -> String {
    let argv = request
        .iter()
        .take(24)
        .map(|arg| format!("{:?}", String::from_utf8_lossy(arg)));
    let cut = if request.len() > 24 { " ..." } else { "" };
    argv.collect::<Vec<_>>().join(" ") + cut
}
