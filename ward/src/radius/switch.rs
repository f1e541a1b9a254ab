//! Asks a switch to end the session of a MAC address, so that the device authenticates again.

use std::net::IpAddr;

use segments::vlan::Mac;
use serde::{Deserialize, Serialize};

use super::exchange::exchange;
use super::packet::{Packet, attribute, code};
use super::settings::Switch;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum SwitchAnswer {
    Acknowledged,
    NoSession,
    /// With its Error-Cause; 0 for none.
    Refused(u32),
    Silent,
}

/// Sends a Disconnect-Request (RFC 5176) for a declared MAC address. `session_id` is that of the
/// session which this switch has reported for it, and not as ended.
pub(super) async fn disconnect(
    switch: &Switch,
    mac: &Mac,
    session_id: Option<&str>,
) -> SwitchAnswer {
    let request = request(switch, mac, session_id);
    let Ok(answer) = exchange(switch.address, &switch.secret, &request).await else {
        return SwitchAnswer::Silent;
    };
    if answer.code == code::DISCONNECT_ACK {
        return SwitchAnswer::Acknowledged;
    }

    let cause = answer.values(attribute::ERROR_CAUSE).next();
    match cause
        .and_then(|bytes| bytes.try_into().ok())
        .map(u32::from_be_bytes)
    {
        Some(SESSION_NOT_FOUND) if session_id.is_none() => SwitchAnswer::NoSession,
        cause => SwitchAnswer::Refused(cause.unwrap_or(0)),
    }
}

fn request(switch: &Switch, mac: &Mac, session_id: Option<&str>) -> Packet {
    let now_s = u32::try_from(sys::clock::wall_ms() / 1000).unwrap_or(u32::MAX);
    let mut request = Packet::new(code::DISCONNECT_REQUEST)
        .with(attribute::CALLING_STATION_ID, switch.mac_format.write(mac))
        .with(attribute::EVENT_TIMESTAMP, now_s.to_be_bytes());

    if let Some(format) = &switch.user_name {
        request = request.with(attribute::USER_NAME, format.write(mac));
    }
    if let Some(identifier) = &switch.nas_identifier {
        request = request.with(attribute::NAS_IDENTIFIER, identifier);
    }
    if let Some(id) = session_id.filter(|id| switch.session_id && !id.is_empty()) {
        request = request.with(attribute::ACCT_SESSION_ID, id);
    }

    match switch.nas_ip_address {
        Some(IpAddr::V4(address)) => request.with(attribute::NAS_IP_ADDRESS, address.octets()),
        Some(IpAddr::V6(address)) => request.with(attribute::NAS_IPV6_ADDRESS, address.octets()),
        None => request,
    }
}

/// A clause with the name of an Error-Cause (RFC 5176 §3.5), and what usually helps.
pub(super) fn describe_refusal(switch: &str, cause: u32) -> String {
    let text = match cause {
        0 => return format!("{switch} refuses to end the session, and gives no reason"),
        401 => "an attribute is not supported; check its table in ward.toml",
        402 => {
            "an attribute is missing; try `user_name`, `nas_ip_address`, `nas_identifier` or \
                `session_id` in ward.toml"
        }
        403 => {
            "the request names another switch; check `nas_ip_address` and `nas_identifier` in \
                ward.toml"
        }
        404 => "the request is not valid; check its `mac_format` in ward.toml, and both clocks",
        407 => "a value is not valid; check its `mac_format` in ward.toml",
        501 => "administratively prohibited; permit dynamic authorization there",
        SESSION_NOT_FOUND => {
            "it does not find the session that its accounting shows; check \
                              `mac_format`, `user_name` and `session_id` in ward.toml"
        }
        504 => "the session cannot be removed",
        506 => "it lacks resources",
        508 => "the address has several sessions",
        _ => "see its manual",
    };

    format!("{switch} refuses to end the session with Error-Cause {cause}: {text}")
}

const SESSION_NOT_FOUND: u32 = 503;

#[cfg(test)]
mod tests {
    use super::*;

    /// The values of User-Name and Acct-Session-Id in a request to a switch with these settings.
    fn values(settings: &str) -> Vec<String> {
        let table = format!("name = 'icu-1'\naddress = '10.20.0.2'\nsecret = 'x'\n{settings}");
        let mac = Mac::parse("001b630445e6").unwrap();
        let request = request(&toml::from_str(&table).unwrap(), &mac, Some("8100a"));

        let kinds = [attribute::USER_NAME, attribute::ACCT_SESSION_ID].into_iter();
        let values = kinds.flat_map(|kind| request.values(kind));
        values
            .map(|it| String::from_utf8_lossy(it).into_owned())
            .collect()
    }

    #[test]
    fn a_request_has_something_of_accounting_only_if_the_settings_say_so() {
        assert!(values("").is_empty());
        assert_eq!(
            values("user_name = 'AA:BB:CC:DD:EE:FF'\nsession_id = true"),
            ["00:1B:63:04:45:E6", "8100a"]
        );
    }
}
