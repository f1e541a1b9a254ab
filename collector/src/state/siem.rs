//! The background job that sends to SIEMs, and stores their cursors.

use std::convert::Infallible;
use std::sync::Arc;

use super::Collector;
use crate::store::Cursors;

impl Collector {
    pub(crate) async fn send_to_siem(self: &Arc<Self>) -> Infallible {
        let collector = Arc::clone(self);
        let save = move |name: &str, cursors: &Cursors| {
            collector.writer().store.save_cursors(name, cursors)
        };
        self.siem.run(&self.client, Arc::new(save)).await
    }
}
