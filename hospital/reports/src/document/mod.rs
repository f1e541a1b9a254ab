//! A document of sentences, tables and drawings, and its writers. They know nothing of devices or
//! findings, so every form has the same sentences.

mod html;
mod model;
mod pdf;

pub use model::Document;
pub(crate) use model::{Block, Column, Drawing, Label, Section, Shape, Table, Text, Tone};
