//! What a gateway tells its peer of a flow's destination, in the frame OUTCOME.

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    pub reach: Reach,
    /// How long ago the sender has seen that.
    pub age_ms: u32,
    /// In the answer to a PROBE: how long the edge is to wait before it repeats it.
    pub pause_ms: u32,
}

/// Whether a gateway reaches a destination.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Reach {
    #[default]
    Unknown,
    Reached,
    /// With the reason, which is the gateway's own: another one might succeed.
    Failed(String),
}

impl Outcome {
    /// Of what the sender sees just now.
    pub fn of(reach: Reach) -> Self {
        Self {
            reach,
            ..Self::default()
        }
    }
}
