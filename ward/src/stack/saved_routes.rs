//! `DIR/routes.toml`: what `--route` and `--reverse-route` gave last, for a start without them.
//!
//! They go into the gateways' settings, not into the cluster: their services have names that the
//! cluster's cannot have, and policies and archives know them by those.

use std::io::ErrorKind;

use serde::{Deserialize, Serialize};

use super::route_listeners::{RouteDirection, RouteListener};
use crate::error::{Failure, Reason};
use crate::layout::Layout;

/// Each route as it is typed.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
struct RoutesFile {
    route: Vec<String>,
    reverse_route: Vec<String>,
}

/// The routes of the last start that had some; none where there is no file.
pub(crate) fn load(layout: &Layout) -> Result<Vec<RouteListener>, Failure> {
    let path = layout.routes_file();
    let text = match sys::text::read(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => {
            return Err(Failure::io(
                format!("cannot read {}", path.display()),
                &error,
            ));
        }
    };
    let damaged = |why: &str| {
        let sentence = format!(
            "{} cannot be understood ({why}): correct it, or start with --route or --forget-routes",
            path.display()
        );
        Failure::new(Reason::INVALID_ARGUMENT, sentence)
    };
    let file: RoutesFile = toml::from_str(&text).map_err(|error| damaged(error.message()))?;
    let forward = file.route.iter().map(|it| (it, RouteDirection::ToService));
    let reverse = file
        .reverse_route
        .iter()
        .map(|it| (it, RouteDirection::ToDevice));
    let listener = |(text, direction): (&String, RouteDirection)| {
        let route = text
            .parse::<crate::route::Route>()
            .map_err(|why| damaged(&why.to_string()))?;
        RouteListener::find(route, direction)
    };
    forward.chain(reverse).map(listener).collect()
}

/// Replaces them, durably.
pub(crate) fn store(layout: &Layout, listeners: &[RouteListener]) -> Result<(), Failure> {
    let mut file = RoutesFile::default();
    for listener in listeners {
        let routes = match listener.direction {
            RouteDirection::ToService => &mut file.route,
            RouteDirection::ToDevice => &mut file.reverse_route,
        };
        routes.push(listener.route.to_string());
    }
    let text = toml::to_string_pretty(&file);
    let text = text.map_err(|error| Failure::with_reason("INTERNAL", &error))?;
    let path = layout.routes_file();
    let text = format!("{HEAD}{text}");
    // The same command still starts on a full disk.
    if sys::text::read(&path).is_ok_and(|stored| stored == text) {
        return Ok(());
    }
    sys::file::write_atomic(&path, text.as_bytes(), 0o600)
        .map_err(|error| Failure::io("the file of the routes", &error))
}

const HEAD: &str = "# Written by `ward up --route`; a start without --route goes on with these.\n";
