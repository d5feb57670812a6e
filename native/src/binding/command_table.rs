//! Converts the command table to the objects that `CommandFact` in `src/native/addon-commands.ts` describes.

use super::runtime::argument::Requests;
use super::runtime::env::text;
use super::runtime::failure::Outcome;
use super::runtime::js::{array, boolean, null, number, object};
use crate::command::row::{Category, Flag, KeyPosition, KeyUse, Push};
use crate::command::{Grows, Keys, Spec, categorized, resolve};
use crate::version::LOCAL;
use napi_sys::{napi_env, napi_value};

/// Returns the rows of this release, in the order of the table.
pub fn command_table(env: napi_env, []: [napi_value; 0]) -> Outcome {
    let specs: Vec<_> = categorized(LOCAL).collect();
    array(env, &specs, |&(category, spec)| fact(env, category, spec))
}

/// Returns the flags of each [`Spec::uses`] of a request, as its options determine them.
pub fn key_flags(env: napi_env, [args]: [napi_value; 1]) -> Outcome {
    let mut requests = Requests::default();
    requests.read(env, args, "argv")?;
    let argv = requests.all_args();
    array(env, resolve(&argv, LOCAL)?.uses, |key_use| {
        texts(env, key_use.flags_for(&argv).iter().map(|flag| flag.name()))
    })
}

fn fact(env: napi_env, of_family: Option<Category>, spec: &Spec) -> Outcome {
    let flags = spec.flags.iter().filter_map(|flag| flag.redis_name());
    let categories = of_family.iter().chain(spec.categories);
    let subcommands = array(env, spec.subcommands, |row| fact(env, None, row))?;
    object(
        env,
        &[
            (c"name", text(env, spec.name)?),
            (c"arity", number(env, spec.arity.into())?),
            (c"write", boolean(env, spec.write)?),
            (c"grows", boolean(env, matches!(spec.grows, Grows::Always))?),
            (c"keys", keys(env, spec.keys)?),
            (c"keyUses", array(env, spec.uses, |one| key_use(env, one))?),
            (c"flags", texts(env, flags)?),
            (c"categories", texts(env, categories.map(|one| one.name()))?),
            (c"tips", texts(env, spec.tips.iter().map(|tip| tip.name()))?),
            (c"isPerNode", boolean(env, spec.has(Flag::PerNode))?),
            (c"push", push(env, spec.push)?),
            (c"subcommands", subcommands),
        ],
    )
}

fn texts(env: napi_env, items: impl Iterator<Item = impl AsRef<str>>) -> Outcome {
    array(env, &Vec::from_iter(items), |item| text(env, item.as_ref()))
}

fn index(env: napi_env, index: usize) -> Outcome {
    number(env, index as f64)
}

fn keys(env: napi_env, keys: Keys) -> Outcome {
    match keys {
        Keys::None => text(env, "none"),
        Keys::All => text(env, "all"),
        Keys::Found(_) => text(env, "found"),
        Keys::Counted { at } => object(env, &[(c"counted", index(env, at)?)]),
        Keys::Range { first, last, step } => {
            let (first, last, step) = (index(env, first)?, number(env, last as f64)?, index(env, step)?);
            object(env, &[(c"first", first), (c"last", last), (c"step", step)])
        }
    }
}

fn key_use(env: napi_env, key_use: &KeyUse) -> Outcome {
    let flags = key_use.flags.iter().map(|flag| flag.name());
    let variable = key_use.variable.map(|_| "variable_flags");
    let mut properties = vec![(c"flags", texts(env, flags.chain(variable))?)];
    match key_use.position {
        None => {}
        Some(KeyPosition::At(at)) => properties.push((c"index", index(env, at)?)),
        Some(KeyPosition::CountedAt(at)) => {
            properties.extend([(c"index", index(env, at)?), (c"counted", boolean(env, true)?)]);
        }
        Some(KeyPosition::CountedPairsAt(at)) => {
            properties.extend([(c"index", index(env, at)?), (c"counted", boolean(env, true)?)]);
            properties.push((c"step", index(env, 2)?));
        }
        Some(KeyPosition::After(keyword, at)) => {
            properties.extend([(c"index", index(env, at)?), (c"keyword", text(env, keyword)?)]);
        }
    }
    object(env, &properties)
}

fn push(env: napi_env, push: Option<Push>) -> Outcome {
    let (key, count) = match push {
        None => return null(env),
        Some(Push::One { key }) => (index(env, key)?, text(env, "one")?),
        Some(Push::Arguments { step }) => (index(env, 1)?, object(env, &[(c"step", index(env, step)?)])?),
        Some(Push::Many { key }) => (index(env, key)?, text(env, "many")?),
        Some(Push::Stored) => (text(env, "option")?, text(env, "many")?),
    };
    object(env, &[(c"key", key), (c"count", count)])
}
