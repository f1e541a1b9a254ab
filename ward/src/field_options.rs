//! The options for the fields of devices and models.

use clap::{Arg, ArgMatches};
use inventory::edit::Changes;
use inventory::{Field, FieldSpec};

pub(crate) fn option(row: &FieldSpec) -> Arg {
    let name = row.field.as_str();
    let help = match row.values {
        [] => row.help.to_owned(),
        values => format!("{}: {}", row.help, values.join(", ")),
    };
    // clap takes only static names, and a process builds its options a few times at most.
    Arg::new(name)
        .long(&*name.replace('_', "-").leak())
        .value_name(&*name.to_uppercase().leak())
        .aliases(row.option_aliases)
        .help(help)
}

/// The values of those of the fields whose options were given.
pub(crate) fn given(matches: &ArgMatches, fields: &[Field]) -> Changes {
    let values = fields.iter().filter_map(|field| {
        let value = matches.get_one::<String>(field.as_str())?;
        Some((*field, value.clone()))
    });
    values.collect()
}
