//! Changes of feeds: by callers (`changes`), and by the tasks that follow a `folder` or an
//! `address`, which `tasks` starts and ends.

mod address;
mod changes;
mod folder;
mod tasks;
