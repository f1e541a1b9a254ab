//! Converts the types of [`routes::delivery`] to and from their messages.

use std::net::IpAddr;
use std::time::Duration;

use routes::delivery::{
    ClusterDelivery, CoreContact, DeliveryQuery, DeliveryReport, DeliveryState, FailingPath,
    Partner, PortAnswer, ProbedPorts, QUERY_DEVICES_MAX, RouteDelivery, ServiceCheck,
    ServiceCheckResult, SpareFault,
};

use crate::v1;

impl From<DeliveryState> for v1::DeliveryState {
    fn from(state: DeliveryState) -> Self {
        match state {
            DeliveryState::Unknown => Self::Unspecified,
            DeliveryState::Ready => Self::Ready,
            DeliveryState::Delivering => Self::Delivering,
            DeliveryState::Quiet => Self::Quiet,
            DeliveryState::Failing => Self::Failing,
        }
    }
}

impl From<v1::DeliveryState> for DeliveryState {
    fn from(state: v1::DeliveryState) -> Self {
        match state {
            v1::DeliveryState::Unspecified => Self::Unknown,
            v1::DeliveryState::Ready => Self::Ready,
            v1::DeliveryState::Delivering => Self::Delivering,
            v1::DeliveryState::Quiet => Self::Quiet,
            v1::DeliveryState::Failing => Self::Failing,
        }
    }
}

impl From<RouteDelivery> for v1::RouteDelivery {
    fn from(route: RouteDelivery) -> Self {
        let path = |path: FailingPath| v1::FailingPath {
            core: path.core,
            reason: path.reason,
        };

        Self {
            device_id: route.device,
            service: route.service,
            state: v1::DeliveryState::from(route.state).into(),
            reason: route.reason,
            lasts_ms: milliseconds(route.lasts),
            used: route.is_used,
            passive: route.is_passive,
            life_support: route.is_life_support,
            quiet_ms: route.quiet_for.map(milliseconds),
            usual_pause_ms: route.usual_pause.map(milliseconds),
            failing_paths: route.failing_paths.into_iter().map(path).collect(),
            gateway_id: route.gateway,
            absent: route.is_absent,
            may_be_life_support: route.may_be_life_support,
        }
    }
}

impl From<v1::RouteDelivery> for RouteDelivery {
    fn from(route: v1::RouteDelivery) -> Self {
        let path = |path: v1::FailingPath| FailingPath {
            core: path.core,
            reason: path.reason,
        };

        Self {
            state: route.state().into(),
            device: route.device_id,
            service: route.service,
            reason: route.reason,
            lasts: Duration::from_millis(route.lasts_ms),
            is_used: route.used,
            is_passive: route.passive,
            is_life_support: route.life_support,
            quiet_for: route.quiet_ms.map(Duration::from_millis),
            usual_pause: route.usual_pause_ms.map(Duration::from_millis),
            failing_paths: route.failing_paths.into_iter().map(path).collect(),
            gateway: route.gateway_id,
            is_absent: route.absent,
            may_be_life_support: route.may_be_life_support,
        }
    }
}

impl From<DeliveryReport> for v1::DeliveryReport {
    fn from(report: DeliveryReport) -> Self {
        let contact = |contact: CoreContact| v1::CoreContact {
            core: contact.core,
            unreachable: contact.is_unreachable,
            incarnation: contact.incarnation,
        };

        Self {
            routes: report.routes.into_iter().map(Into::into).collect(),
            cores: report.cores.into_iter().map(contact).collect(),
            route_count: report.route_count,
            service_checks: report.service_checks.into_iter().map(Into::into).collect(),
            own_addresses: addresses_to_wire(&report.own_addresses),
            probed_ports: report.probed_ports.into_iter().map(Into::into).collect(),
        }
    }
}

impl From<v1::DeliveryReport> for DeliveryReport {
    fn from(report: v1::DeliveryReport) -> Self {
        let contact = |contact: v1::CoreContact| CoreContact {
            core: contact.core,
            is_unreachable: contact.unreachable,
            incarnation: contact.incarnation,
        };

        Self {
            routes: report.routes.into_iter().map(Into::into).collect(),
            cores: report.cores.into_iter().map(contact).collect(),
            route_count: report.route_count,
            service_checks: report.service_checks.into_iter().map(Into::into).collect(),
            own_addresses: addresses_from_wire(&report.own_addresses),
            probed_ports: ports_from_wire(report.probed_ports),
        }
    }
}

impl From<ProbedPorts> for v1::ProbedPorts {
    fn from(probed: ProbedPorts) -> Self {
        let answer = match probed.answer {
            PortAnswer::Blocked => v1::PortAnswer::Unspecified,
            PortAnswer::Refused => v1::PortAnswer::Refused,
            PortAnswer::Open => v1::PortAnswer::Open,
        };

        Self {
            address: probed.address.to_string(),
            udp: probed.is_udp,
            answer: answer.into(),
            ports: probed.ports.into_iter().map(Into::into).collect(),
        }
    }
}

impl From<Partner> for v1::Partner {
    fn from(partner: Partner) -> Self {
        Self {
            own_addresses: addresses_to_wire(&partner.own_addresses),
            probed_ports: partner.probed_ports.into_iter().map(Into::into).collect(),
            does_better: partner.does_better,
        }
    }
}

impl From<v1::Partner> for Partner {
    fn from(partner: v1::Partner) -> Self {
        Self {
            own_addresses: addresses_from_wire(&partner.own_addresses),
            probed_ports: ports_from_wire(partner.probed_ports),
            does_better: partner.does_better,
        }
    }
}

impl From<DeliveryQuery> for v1::DeliveryQuery {
    fn from(query: DeliveryQuery) -> Self {
        Self {
            all_routes: query.all_routes,
            device_ids: query.devices,
            gateway_ids: query.gateways,
            with_pauses: query.with_pauses,
        }
    }
}

impl From<v1::DeliveryQuery> for DeliveryQuery {
    fn from(mut query: v1::DeliveryQuery) -> Self {
        query.device_ids.truncate(QUERY_DEVICES_MAX);
        Self {
            all_routes: query.all_routes,
            devices: query.device_ids,
            gateways: query.gateway_ids,
            with_pauses: query.with_pauses,
        }
    }
}

impl From<ClusterDelivery> for v1::ClusterDelivery {
    fn from(delivery: ClusterDelivery) -> Self {
        let fault = |fault: SpareFault| v1::SpareFault {
            gateway_id: fault.gateway,
            spare: fault.spare,
            reason: fault.reason,
            routes: fault.routes,
            device_id: fault.device,
            service: fault.service,
        };

        Self {
            routes: delivery.routes.into_iter().map(Into::into).collect(),
            spare_faults: delivery.spare_faults.into_iter().map(fault).collect(),
            unreported: delivery.unreported,
            has_routes: delivery.has_routes,
            classes_revision: delivery.classes_revision,
            service_checks: delivery
                .service_checks
                .into_iter()
                .map(Into::into)
                .collect(),
        }
    }
}

impl From<v1::ClusterDelivery> for ClusterDelivery {
    fn from(delivery: v1::ClusterDelivery) -> Self {
        let fault = |fault: v1::SpareFault| SpareFault {
            gateway: fault.gateway_id,
            spare: fault.spare,
            reason: fault.reason,
            routes: fault.routes,
            device: fault.device_id,
            service: fault.service,
        };

        Self {
            routes: delivery.routes.into_iter().map(Into::into).collect(),
            spare_faults: delivery.spare_faults.into_iter().map(fault).collect(),
            unreported: delivery.unreported,
            has_routes: delivery.has_routes,
            classes_revision: delivery.classes_revision,
            service_checks: delivery
                .service_checks
                .into_iter()
                .map(Into::into)
                .collect(),
        }
    }
}

impl From<ServiceCheck> for v1::ServiceCheck {
    fn from(check: ServiceCheck) -> Self {
        Self {
            id: check.id,
            service: check.service,
        }
    }
}

impl From<ServiceCheckResult> for v1::ServiceCheckResult {
    fn from(result: ServiceCheckResult) -> Self {
        Self {
            id: result.id,
            core: result.core,
            outcome: result.outcome,
            detail: result.detail,
        }
    }
}

impl From<v1::ServiceCheck> for ServiceCheck {
    fn from(check: v1::ServiceCheck) -> Self {
        Self {
            id: check.id,
            service: check.service,
        }
    }
}

impl From<v1::ServiceCheckResult> for ServiceCheckResult {
    fn from(result: v1::ServiceCheckResult) -> Self {
        Self {
            id: result.id,
            core: result.core,
            outcome: result.outcome,
            detail: result.detail,
        }
    }
}

fn addresses_to_wire(addresses: &[IpAddr]) -> Vec<String> {
    addresses.iter().map(ToString::to_string).collect()
}

/// Leaves out what is malformed, like the next function.
fn addresses_from_wire(addresses: &[String]) -> Vec<IpAddr> {
    addresses.iter().filter_map(|it| it.parse().ok()).collect()
}

fn ports_from_wire(all: Vec<v1::ProbedPorts>) -> Vec<ProbedPorts> {
    let convert = |probed: v1::ProbedPorts| {
        let answer = match v1::PortAnswer::try_from(probed.answer).ok()? {
            v1::PortAnswer::Unspecified => PortAnswer::Blocked,
            v1::PortAnswer::Refused => PortAnswer::Refused,
            v1::PortAnswer::Open => PortAnswer::Open,
        };
        let ports = probed.ports.iter();

        Some(ProbedPorts {
            address: probed.address.parse().ok()?,
            is_udp: probed.udp,
            answer,
            ports: ports.filter_map(|it| u16::try_from(*it).ok()).collect(),
        })
    };
    all.into_iter().filter_map(convert).collect()
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
