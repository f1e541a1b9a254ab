//! Files are closed by age, so that the log of a quiet node reaches the backup target.

use super::*;
use crate::limits::FILE_AGE_MS_MAX;
use crate::line::{self, FileStart};

/// How many files a log has after some checkpoints, if its first one has this age.
async fn files_after(age_ms: u64, has_call: bool) -> usize {
    let dir = tempfile::tempdir().unwrap();
    let time_ms = sys::clock::wall_ms() - age_ms;
    let mut head = ChainHead::EMPTY;
    let mut lines = line::opening(&name(), time_ms, FileStart::New, &mut head);
    if has_call {
        lines.extend(line::call(&record(1), &mut head));
    }
    std::fs::write(dir.path().join(crate::files::file_name(1)), lines).unwrap();
    let audit = Audit::open(&config(&dir)).unwrap();
    for _ in 0..3 {
        audit.checkpoint().await.unwrap();
    }
    audit.close().await;
    assert_eq!(problems(&verify(dir.path())), []);
    files(dir.path()).unwrap().len()
}

#[tokio::test]
async fn only_an_old_file_with_calls_is_closed() {
    assert_eq!(files_after(FILE_AGE_MS_MAX, true).await, 2);
    assert_eq!(files_after(FILE_AGE_MS_MAX, false).await, 1);
    assert_eq!(files_after(FILE_AGE_MS_MAX / 2, true).await, 1);
}
