//! The name under which openraft hands on a test suite for runtimes; Ward brings no runtime, so
//! there is none here.

#[derive(Debug)]
pub struct Suite;
