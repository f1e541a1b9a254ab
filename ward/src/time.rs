//! Times as people type them, and as they are shown: in the local zone.
