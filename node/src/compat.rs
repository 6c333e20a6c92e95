//! Aliases that keep earlier public paths compiling for dependent crates; `tests/structure/released/` checks them.
//!
//! Code in this workspace uses the real paths.

pub use crate::{
    cli::commands,
    client::cluster as exchange,
    frontend::{
        http::openapi,
        service::{auth, metrics},
    },
    identity::pki,
    protocol::{book, order_pages},
    server::{gateway, kernel, logging, mesh, node},
    sys::{allocator, descriptors, files, signals, world},
    tools::{bench, bots, harness, recording, replay},
};

pub mod bridge {
    pub use crate::{frontend::quic::*, protocol::frames as protocol};
}

pub mod http {
    pub use crate::{
        frontend::{
            http::{body, input, routes, server},
            service::{backend, limits, unread},
        },
        protocol::{bounds, json, problem},
    };

    pub mod answer {
        pub use crate::frontend::{http::answer::*, service::Api};
    }

    pub mod feed {
        pub use crate::frontend::{http::sse::sse, service::feed::*};
    }

    pub mod request_id {
        pub use crate::frontend::{http::request_id::*, service::request_id::Ids};
    }
}
