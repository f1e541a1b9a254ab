//! The KMIP listener, and a storage array that uses PyKMIP's client.

use serde_json::Value;

use super::World;
use crate::peers::kmip::KmipClient;
use crate::process::ports::free_address;
use crate::process::tool::text_of;
use crate::scenario::sequences::key_action::Kmip;
use crate::scenario::sequences::keys::layout::KMIP_SCOPE;
use crate::scenario::sequences::keys::model::{Answer, Model};
use crate::scenario::sequences::report::Inconclusive;
use crate::scenario::sequences::step::Step;
use crate::scenario::sequences::world::may_be_stored;

impl World {
    /// The results of `storage_array.py`; none before there is an array.
    pub(crate) fn array_request(&self, line: &str) -> Vec<Value> {
        let results = self.array.as_ref().map(|it| it.borrow_mut().request(line));
        results.unwrap_or_default()
    }

    pub(crate) fn kmip_objects(&self) -> Value {
        self.read_json(&format!("kmip list --scope {KMIP_SCOPE}"))
    }

    pub(super) fn is_array_served(&self) -> bool {
        let located = self.array_request("locate none");
        located.iter().all(|it| it["ids"].is_array())
    }

    pub(super) fn kmip(
        &mut self,
        kmip: Kmip,
        step: &Step,
        model: &Model,
    ) -> Result<Answer, Inconclusive> {
        match kmip {
            Kmip::AddArray => Ok(self.add_array()),
            Kmip::DestroyAll | Kmip::EraseAll => self.change_all(kmip, "--yes"),
            Kmip::UndeleteAll => self.change_all(kmip, "--without-names"),
            Kmip::Create | Kmip::Register | Kmip::Rekey | Kmip::Destroy => {
                self.array_step(kmip, step, model)
            }
        }
    }

    /// A release may lack KMIP, and then refuses the first command.
    fn add_array(&mut self) -> Answer {
        let issued = Answer::of(&self.run("kmip certificate issue 127.0.0.1"));
        if !issued.is_done {
            return issued;
        }

        let home = self.path("kmip");
        let folder = self.path("array");
        let invitation = self.run("token add kmip --role app --output json");
        let token = Answer::of(&invitation).data;
        let fields = ["endpoint", "ca_sha256", "token"];
        let [endpoint, hash, secret] = fields.map(|field| text_of(&token[field]));

        for line in [
            format!(
                "enroll --endpoint {endpoint} --ca-sha256 {hash} --token {secret} --out {home}"
            ),
            "kmip grant app:kmip".to_owned(),
            format!("kmip client add array --scope {KMIP_SCOPE} --out {folder}"),
        ] {
            let answer = Answer::of(&self.run(&line));
            assert!(answer.is_done, "{}", answer.text);
        }

        let address = free_address();
        self.spawn(
            "kmip",
            &format!("--data-dir {home} kmip --listen {address}"),
        )
        .wait_ready();

        let mut array = KmipClient::new(address, folder.into()).expect("PyKMIP");
        array.environment = self.clock.environment();
        self.array = Some(array.start("storage_array.py", "").into());
        issued
    }

    fn array_step(&self, kmip: Kmip, step: &Step, model: &Model) -> Result<Answer, Inconclusive> {
        let mut data = self.array_request(&step.to_string().replacen("array ", "", 1));
        let mut data = data.pop().unwrap_or_default();

        let may_wait_for_backup = kmip != Kmip::Destroy && !model.hosts.can_back_up();
        if data["closed"].is_string() && !may_wait_for_backup {
            let text = format!("it was neither done nor refused: {data}");
            return Err(Inconclusive(text));
        }

        if let Some(id) = data["id"].as_str().filter(|_| data["value"].is_null()) {
            data["value"] = self.array_request(&format!("get {id}"))[0]["value"].take();
        }
        Ok(Answer {
            is_done: data["id"].is_string(),
            text: format!("{} {}", data["refused"], data["closed"]),
            data,
            ..Answer::default()
        })
    }

    /// The answer has the objects that are left.
    fn change_all(&self, kmip: Kmip, option: &str) -> Result<Answer, Inconclusive> {
        let output = self.run(&format!("{kmip} --all --scope {KMIP_SCOPE} {option}"));
        let answer = Answer::of(&output);

        if may_be_stored(&output) {
            let text = format!("it was neither done nor refused: {}", answer.text);
            return Err(Inconclusive(text));
        }
        Ok(Answer {
            data: self.kmip_objects(),
            ..answer
        })
    }
}
