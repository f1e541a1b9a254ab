//! Checks what was written of ways from servers to devices.

use std::collections::HashSet;
use std::sync::Arc;

use common::ids::ServiceName;

use super::cores::{CoreReference, Cores};
use super::{
    ConfigError, ReverseListener, ReverseRoute, address, at_most, file, listen, meaningless, parse,
    replay, udp, user_timeout,
};

pub(super) fn routes(
    written: &[file::ReverseRoute],
    cores: &Cores,
    bridge: Option<&str>,
) -> Result<Vec<ReverseRoute>, ConfigError> {
    at_most(written.len(), "reverse_route")?;
    let mut routes = Vec::new();
    let mut taken = HashSet::new();
    for entry in written.iter().enumerate() {
        let (index, written) = entry;
        if !taken.insert((&written.device, &written.service)) {
            let field = format!("reverse_route[{index}].service");
            return twice(field, &written.service);
        }
        routes.extend(route(entry, cores, bridge)?);
    }
    Ok(routes)
}

/// One entry of the edge's: its server may connect through each of the cores.
pub(super) fn route(
    (index, written): (usize, &file::ReverseRoute),
    cores: &Cores,
    bridge: Option<&str>,
) -> Result<Vec<ReverseRoute>, ConfigError> {
    let field = |name: &str| format!("reverse_route[{index}].{name}");
    let device = parse(&field("device"), &written.device)?;
    let protocol = parse(&field("protocol"), &written.protocol)?;
    let target = address(&field("target"), &written.target)?;
    let service: ServiceName = parse(&field("service"), &written.service)?;
    let named = CoreReference {
        core: written.core.as_deref(),
        core_id: written.core_id.as_deref(),
        cores: &written.cores,
    };
    let user_timeout = user_timeout::checked(
        field("tcp_user_timeout_seconds"),
        written.tcp_user_timeout_seconds,
    )?;
    let of_tcp = [(
        udp::USER_TIMEOUT,
        written.tcp_user_timeout_seconds.is_some(),
    )];
    udp::refuse_tcp_settings(protocol, &of_tcp, field)?;
    let max_delay_ms = udp::max_delay_ms(field("max_delay_ms"), written.max_delay_ms, protocol)?;
    let through = cores.of(&device, &named, field)?.into_iter();
    let through = through.map(|core| ReverseRoute {
        device: device.clone(),
        protocol,
        target: target.clone(),
        bridge: bridge.map(str::to_owned),
        core,
        service: service.clone(),
        user_timeout,
        max_delay_ms,
    });
    Ok(through.collect())
}

pub(super) fn listeners(
    written: &[file::ReverseListener],
) -> Result<Vec<Arc<ReverseListener>>, ConfigError> {
    at_most(written.len(), "reverse_listener")?;
    let listeners: Vec<_> = written
        .iter()
        .enumerate()
        .map(listener)
        .collect::<Result<_, _>>()?;
    let mut taken = HashSet::new();
    let mut bound = HashSet::new();
    for (index, listener) in listeners.iter().enumerate() {
        let field = |name: &str| format!("reverse_listener[{index}].{name}");
        if !taken.insert((&listener.device, &listener.service)) {
            return twice(field("service"), listener.service.as_str());
        }
        let port = (listener.listen, listener.protocol.is_udp());
        // Port 0 is given by the system, another one each time.
        if listener.listen.port() != 0 && !bound.insert(port) {
            let message = format!("{} is the address of another one too", listener.listen);
            return meaningless(field("listen"), message);
        }
    }
    Ok(listeners.into_iter().map(Arc::new).collect())
}

/// One entry of the core's.
pub(super) fn listener(
    (index, written): (usize, &file::ReverseListener),
) -> Result<ReverseListener, ConfigError> {
    let field = |name: &str| format!("reverse_listener[{index}].{name}");
    let protocol = parse(&field("protocol"), &written.protocol)?;
    let of_tcp = [
        ("replay_kib", written.replay_kib.is_some_and(|kib| kib > 0)),
        (
            udp::USER_TIMEOUT,
            written.tcp_user_timeout_seconds.is_some(),
        ),
    ];
    udp::refuse_tcp_settings(protocol, &of_tcp, field)?;
    let from = listen::networks(&field("from"), &written.from)?;
    udp::check_listener(protocol, written.listen, &from, field)?;
    Ok(ReverseListener {
        device: parse(&field("device"), &written.device)?,
        protocol,
        listen: listen::checked(&field("listen"), written.listen, written.any_address)?,
        from,
        max_delay_ms: udp::max_delay_ms(field("max_delay_ms"), written.max_delay_ms, protocol)?,
        service: parse(&field("service"), &written.service)?,
        replay_kib: replay::kib(field("replay_kib"), written.replay_kib, protocol)?,
        user_timeout: user_timeout::checked(
            field("tcp_user_timeout_seconds"),
            written.tcp_user_timeout_seconds,
        )?,
    })
}

fn twice<T>(field: String, service: &str) -> Result<T, ConfigError> {
    meaningless(
        field,
        format!("this device has `{service}` twice; remove one, or give it another name"),
    )
}
