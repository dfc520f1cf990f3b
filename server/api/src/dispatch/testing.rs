//! Drives a [`Reply`] as a connection does, for tests.

use std::task::{Context, Poll, Waker};

use super::Reply;

/// The answer that a reply comes to.
pub fn answer<R>(mut reply: Reply<R>) -> R {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .expect("a runtime can be built");
    loop {
        reply = match reply {
            Reply::Now(response) => return response,
            Reply::Later { mut answer, .. } => {
                runtime.block_on(std::future::poll_fn(|context| answer.poll(context)))
            }
            Reply::Blocking(work) => work(),
            Reply::None => panic!("no answer"),
            Reply::Close(why) => panic!("the connection is closed: {why}"),
        };
    }
}

/// Asks once for an answer that is to come, as its connection does when it is woken.
pub fn ask_again<R>(reply: Reply<R>) -> Reply<R> {
    let Reply::Later { mut answer, keeps } = reply else {
        return reply;
    };
    match answer.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(reply) => ask_again(reply),
        Poll::Pending => Reply::Later { answer, keeps },
    }
}
