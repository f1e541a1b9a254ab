//! What was last read of cases. All tabs and sessions share it, since the cluster audits each read.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use common::error::Error;
use serde_json::Value;
use sys::clock::boottime;
use tokio::sync::{Mutex, OnceCell};

use crate::limits::{CASE_AGE_MAX, CASE_READS_MAX};

/// Each read has a name, and the time at which it began.
#[derive(Default)]
pub(crate) struct CaseCache(Mutex<HashMap<String, (Duration, Answer)>>);

type Answer = Arc<OnceCell<Result<Value, Error>>>;

impl CaseCache {
    /// Runs `read`, unless a recent one has this name. Its failure is shared too.
    pub(crate) async fn get(
        &self,
        name: String,
        read: impl Future<Output = Result<Value, Error>>,
    ) -> Result<Value, Error> {
        let mut reads = self.0.lock().await;
        let now = boottime();
        let is_full = reads.len() > CASE_READS_MAX;
        reads.retain(|_, (start, _)| !is_full && now.saturating_sub(*start) < CASE_AGE_MAX);
        let answer = Arc::clone(&reads.entry(name).or_insert((now, Arc::default())).1);
        drop(reads);
        match answer.get_or_init(move || read).await {
            Ok(value) => Ok(value.clone()),
            Err(error) => Err(error.reworded(error.message())),
        }
    }

    pub(crate) async fn clear(&self) {
        self.0.lock().await.clear();
    }
}
