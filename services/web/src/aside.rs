//! A few threads for what takes CPU or stack, so that the one which serves goes on serving.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use tokio::sync::Semaphore;

use crate::Refusal;

/// How the names of this crate's threads begin. A panic on one of them ends a request, and must not end the process.
pub const THREAD_PREFIX: &str = "web";
/// Only what is touched of it is memory.
pub(crate) const STACK: usize = 16 << 20;
const THREADS: usize = 3;

/// Work waits here and not in the pool, so that it is never begun for a caller who has left.
static TURNS: Semaphore = Semaphore::const_new(THREADS);

/// Nothing runs on it: only its pool is used.
static POOL: LazyLock<std::io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_current_thread()
        .max_blocking_threads(THREADS)
        .thread_name(format!("{THREAD_PREFIX}-aside"))
        .thread_stack_size(STACK)
        .thread_keep_alive(Duration::from_secs(10))
        .build()
});

/// Runs `work` on a thread with 16 MiB of stack. It is not stopped when its caller leaves: it has to bound its own time.
///
/// # Errors
/// 500 where it panics.
pub async fn aside<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Refusal> {
    let (tell, told) = tokio::sync::oneshot::channel();
    begin(Box::new(move || drop(tell.send(work())))).await?;
    told.await
        .map_err(|_| Refusal::internal("internal error; see the server log"))
}

async fn begin(work: Box<dyn FnOnce() + Send>) -> Result<(), Refusal> {
    let (Ok(pool), Ok(turn)) = (&*POOL, TURNS.acquire().await) else {
        return Err(Refusal::unavailable("no worker thread is available; retry later"));
    };
    pool.spawn_blocking(move || {
        let _turn = turn;
        work();
    });
    Ok(())
}
