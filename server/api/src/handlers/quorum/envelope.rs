//! `Envelope` (KIP-590): a broker brings what a client asked it and only the active controller can do, and who asked.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, ready};

use broker_config::ListenerUse;
use broker_network::request::{Outcome, Pending, read_principal};
use model::ErrorCode;
use model::acl::Operation;
use wire::Segment;
use wire::messages::envelope::{EnvelopeRequest as Request, EnvelopeResponse as Response};

use crate::dispatch::{
    ANONYMOUS, Access, ApiSpec, ApiTable, Awaited, ConnectionInfo, ControllerCall, Handler, Keeps, Node,
    Place, Proof, Reply, RequestContext, payload,
};
use crate::handlers::APIS;

static FORWARDED: LazyLock<ApiTable> = LazyLock::new(|| ApiTable::new(APIS, ListenerUse::Broker));

/// The handler.
pub struct Envelope;

impl Handler for Envelope {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(refused(ErrorCode::ClusterAuthorizationFailed))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        if !node.controller.is_active() {
            return Reply::Now(refused(ErrorCode::NotController));
        }
        let Some(connection) = client(context, &request) else {
            return Reply::Now(refused(ErrorCode::PrincipalDeserializationFailure));
        };
        match FORWARDED.parse(node.config.network.versions, request.request_data) {
            Ok(inner) if inner.is_by_controller() => {
                // The listener it came through decides nothing here: what is forwarded is the controller's to do.
                let call = ControllerCall::begin(node, inner.api(), inner.version());
                reply(node, call, FORWARDED.run_here(node, inner, &connection))
            }
            _ => Reply::Now(refused(ErrorCode::InvalidRequest)),
        }
    }
}

fn refused(error: ErrorCode) -> Response {
    Response {
        response_data: None,
        error_code: error.code(),
        ..Response::default()
    }
}

/// The client behind the broker.
fn client(context: &RequestContext, request: &Request) -> Option<Arc<ConnectionInfo>> {
    let (principal, proof) = match &request.request_principal {
        Some(data) => read_principal(data.clone())?,
        None => (ANONYMOUS.to_owned(), Proof::None),
    };
    let address: IpAddr = match &*request.client_host_address {
        [a, b, c, d] => Ipv4Addr::new(*a, *b, *c, *d).into(),
        bytes => Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).into(),
    };
    let (broker, peer) = (&context.connection, SocketAddr::new(address.to_canonical(), 0));
    Some(Arc::new(ConnectionInfo {
        principal: principal.into(),
        proof,
        ..ConnectionInfo::new(broker.id, peer, broker.listener.clone())
    }))
}

/// The answer to the client, once it is there.
fn reply(node: &Arc<Node>, call: ControllerCall, outcome: Outcome) -> Reply<Response> {
    match outcome {
        // The broker sends it to the next controller.
        Outcome::Answer(frame) if FORWARDED.is_not_controller(node, call, &frame) => {
            Reply::Now(refused(ErrorCode::NotController))
        }
        Outcome::Answer(frame) => Reply::Now(answer(node, &frame)),
        Outcome::Pending(pending) => Reply::Later {
            answer: Box::new(Enveloped {
                node: node.clone(),
                call,
                pending,
            }),
            keeps: Keeps::Request,
        },
        Outcome::Blocking(work) => {
            let node = node.clone();
            Reply::Blocking(Box::new(move || reply(&node, call, work())))
        }
        Outcome::Nothing | Outcome::Close(_) => Reply::Now(refused(ErrorCode::InvalidRequest)),
    }
}

fn answer(node: &Node, frame: &[Segment]) -> Response {
    // A client is answered once the image has its change, which may be before the controller has said how far it is.
    let acted_on = node.metadata.image().position.offset.0.saturating_add(1);
    let committed_end = acted_on.max(node.controller.standing().borrow().committed_end.0);
    Response {
        response_data: Some(payload(frame)),
        error_code: 0,
        committed_end,
    }
}

struct Enveloped {
    node: Arc<Node>,
    call: ControllerCall,
    pending: Box<dyn Pending>,
}

impl Awaited<Response> for Enveloped {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Reply<Response>> {
        let outcome = ready!(self.pending.poll(context));
        Poll::Ready(reply(&self.node, self.call, outcome))
    }
}
