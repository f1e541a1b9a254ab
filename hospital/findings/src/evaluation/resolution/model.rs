//! What ends the question for a model's name. An emptied model or vendor does not.

use common::status::Status;
use inventory::Row;
use inventory::phrases::make;

use crate::evaluation::product;

pub(super) fn unnamed(row: &Row) -> Status {
    let current = product::occurrence(row);
    if current.vendor.is_empty() || current.model.is_empty() {
        return Status::unknown("its vendor or its model is not declared");
    }

    let mut names = vec![make(&current.vendor, &current.model)];
    names.extend(row.other_names());
    Status::observed_now(format!("It is now matched as {}.", names.join(", ")))
}
