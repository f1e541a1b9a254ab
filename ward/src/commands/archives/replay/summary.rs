//! What `ward archive replay` shows of its plan before it sends.

use archive_access::replay::{Counts, Omission, Summary};
use common::local_time::local;
use common::text::{counted, grouped};
use common::time::parse_rfc3339;
use serde::Serialize;
use sys::terminal::visible_value;

use crate::output::Output;

#[derive(Serialize)]
pub(super) struct PlanView<'a> {
    pub(super) device: &'a str,
    pub(super) destination: String,
    pub(super) plaintext: bool,
    #[serde(flatten)]
    pub(super) summary: &'a Summary,
}

impl Output for PlanView<'_> {
    fn text(&self) -> String {
        let summary = self.summary;
        let kinds = |counts: &Counts| {
            let kind = |(kind, count): (&String, &u64)| format!("{} {kind}", grouped(*count));
            visible_value(&counts.iter().map(kind).collect::<Vec<_>>().join(", ")).into_owned()
        };
        let time = |time: &Option<String>| time.as_deref().and_then(parse_rfc3339).map(local);
        let mut text = format!(
            "{} of {} to {}, {}\n",
            counted(summary.messages, "message"),
            self.device,
            self.destination,
            if self.plaintext {
                "in PLAINTEXT"
            } else {
                "over TLS"
            },
        );
        if let Some((first, last)) = time(&summary.first).zip(time(&summary.last)) {
            text += &format!(
                "  period    {first} to {last}\n  kinds     {}\n",
                kinds(&summary.kinds)
            );
        }
        if summary.orders > 0 {
            let orders = grouped(summary.orders);
            text += &format!("  ORDERS    {orders} may order something a second time\n");
        }
        for (omission, counts) in &summary.left_out {
            text += &format!("  left out  {}: {}\n", kinds(counts), omission.why());
        }
        if summary
            .left_out
            .get(&Omission::Order)
            .is_some_and(|it| it.contains_key("unknown"))
        {
            text += "            the kind of a batch is unknown, so it counts as an order\n";
        }
        if summary.gaps > 0 {
            let gaps = counted(summary.gaps, "gap");
            text += &format!("  missing   what is in {gaps}: see `ward archive gaps`\n");
        }
        text
    }
}
