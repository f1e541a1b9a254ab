//! The pages of errors and of the rules of findings, from the comments of enums and constants.

use std::collections::BTreeMap;
use std::error::Error;

use syn::{ImplItem, Item};

use crate::source::{self, comment, separated};

/// What each code means, by the code as Ward prints it.
type Codes = BTreeMap<String, String>;

pub(crate) fn errors() -> Result<String, Box<dyn Error>> {
    // The tool has a constant for some of the nodes' reasons too. The nodes' comment counts.
    let mut commands = constants("ward/src/error.rs")?;
    commands.extend(variants("libs/common/src/reason.rs", "Reason", upper_case)?);

    let refusals = "proto/collector-api/src/refusal.rs";
    let refusals = variants(refusals, "RefusalReason", upper_case)?;
    let faults = constants("libs/routes/src/faults.rs")?;
    let drops = "gateway-proxy/src/socket/udp/drops.rs";
    let drops = variants(drops, "DropReason", lower_case)?;
    let events = variants("proto/collector-api/src/event.rs", "EventKind", lower_case)?;

    let mut text = format!("# Errors\n{GENERATED}");
    for (introduction, codes) in [
        (COMMANDS, commands),
        (REFUSALS, refusals),
        (FAULTS, faults),
        (DROPS, drops),
        (EVENTS, events),
    ] {
        text += introduction;
        text += &table("Name", &codes)?;
    }
    Ok(text)
}

pub(crate) fn rules() -> Result<String, Box<dyn Error>> {
    let path = "hospital/findings/src/evaluation/rule.rs";
    let rules = variants(path, "Rule", |variant| match variant {
        "Question" => "advisory-question".to_owned(),
        other => separated(other, '-'),
    })?;

    let table = table("Rule", &rules)?;
    Ok(format!("# Rules of findings\n{GENERATED}{RULES}{table}"))
}

fn table(heading: &str, codes: &Codes) -> Result<String, Box<dyn Error>> {
    let mut text = format!("\n| {heading} | Meaning |\n|---|---|\n");
    for (code, meaning) in codes {
        if meaning.is_empty() {
            return Err(format!("give {code} a doc comment that says what it means").into());
        }
        text += &format!("| `{code}` | {meaning} |\n");
    }
    Ok(text)
}

/// The variants of an enum, each under the name that strum gives it, or else `spelling`.
fn variants(path: &str, name: &str, spelling: fn(&str) -> String) -> Result<Codes, Box<dyn Error>> {
    for item in syn::parse_file(&source::read(path)?)?.items {
        if let Item::Enum(definition) = item
            && definition.ident == name
        {
            let codes = definition.variants.iter().map(|variant| {
                let code = source::option(&variant.attrs, "strum", "serialize");
                let code = code.unwrap_or_else(|| spelling(&variant.ident.to_string()));
                (code, comment(&variant.attrs))
            });
            return Ok(codes.collect());
        }
    }
    Err(format!("{path} has no enum {name}").into())
}

/// The constants of a file and of its `impl` blocks, whose names are their codes.
fn constants(path: &str) -> Result<Codes, Box<dyn Error>> {
    let mut codes = Codes::new();
    for item in syn::parse_file(&source::read(path)?)?.items {
        if let Item::Const(constant) = item {
            codes.insert(constant.ident.to_string(), comment(&constant.attrs));
        } else if let Item::Impl(block) = item {
            for item in block.items {
                if let ImplItem::Const(constant) = item {
                    codes.insert(constant.ident.to_string(), comment(&constant.attrs));
                }
            }
        }
    }
    Ok(codes)
}

fn lower_case(variant: &str) -> String {
    separated(variant, '_')
}

fn upper_case(variant: &str) -> String {
    lower_case(variant).to_uppercase()
}

const GENERATED: &str = "\n<!-- Generated from doc comments by `just generate`. -->\n";

const COMMANDS: &str = "
## Errors of commands

A command that fails prints `error[NAME]` and a sentence that says what to do. The names never
change, so scripts can rely on them. gRPC has them in the metadata `ward-reason`.
";

const REFUSALS: &str = "
## Refused connections

`ward device diagnose` explains these for one device. A gateway logs its own refusal as `reason`,
and one by the gateway at the tunnel's other end as `cause`. Its log also has `DEVICE_RESET` and
`UPSTREAM_RESET` when the device or the server has reset a connection, and `ROUTE_CHANGED` after
`--end-connections`.
";

const FAULTS: &str = "
## Faults of gateways

`ward cluster status` names these. So do `ward gateway status` and `/ready` on the gateway's host,
except for those that only the nodes can see. A contained device is no fault.
";

const DROPS: &str = "
## Dropped datagrams

These are the reasons in `ward_datagrams_dropped_total`, and in the log line `datagrams dropped`.
The metric also has `no_session` for what a core drops as `ANSWER_DROPPED`.
";

const EVENTS: &str = "
## Events

`ward collector events` lists these, and a SIEM receives them. `subject`, `before` and `after` are
fields of an event.
";

const RULES: &str = "
Each row has the severity of a finding, what opens it, and what resolves it. A finding is also
resolved when its device is retired. `ward finding show` says what evidence is missing.
";
