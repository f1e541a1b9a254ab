//! The certificates that an edge shows, by segment. A reload takes over those of segments that stay
//! as they are, with whatever is in use.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::config::Route;
use crate::socket::tls::device::DeviceTlsAcceptor;
use crate::socket::tls::files::FilesError;
use crate::telemetry;

#[derive(Default)]
pub(super) struct TlsProfiles(BTreeMap<String, Arc<DeviceTlsAcceptor>>);

impl TlsProfiles {
    /// Reads the files of the segments that these routes name, as far as `before` has not.
    pub(super) fn open(routes: &[Route], before: &Self) -> Self {
        let mut segments = Self::default();
        for route in routes {
            if let Some(tls) = &route.tls {
                let open = || DeviceTlsAcceptor::open(Arc::clone(tls));
                let segment = segments.0.entry(tls.name.clone());
                segment.or_insert_with(|| before.of(route).unwrap_or_else(open));
            }
        }
        segments
    }

    /// The segment of this route, if it has one and that is here.
    pub(super) fn of(&self, route: &Route) -> Option<Arc<DeviceTlsAcceptor>> {
        let tls = route.tls.as_ref()?;
        let segment = self.0.get(&tls.name);
        segment.filter(|segment| segment.source() == tls).cloned()
    }

    /// Makes sure that each has something to show.
    pub(super) fn check(&self) -> Result<(), FilesError> {
        self.0.values().try_for_each(|segment| segment.check())
    }

    /// These replace `former`: certificates that are shown to no device any more are not monitored.
    pub(super) fn replace(&self, former: &Self) {
        for name in former.0.keys().filter(|&name| !self.0.contains_key(name)) {
            telemetry::segment_certificate_expires(name, u64::MAX);
        }
    }
}
