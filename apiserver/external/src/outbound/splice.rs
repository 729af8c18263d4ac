//! Copying between two upgraded connections.
//!
//! The directions are independent. A side that has left can take nothing more, but all that it has sent is
//! still passed on; tokio's `copy_bidirectional` would drop that at the first error.

use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio_util::sync::CancellationToken;

/// Buffer for each direction.
const BUFFER_BYTES: usize = 64 * 1024;
/// Time for one side to read the last bytes of the other, whose connection has broken.
const LINGER: Duration = Duration::from_secs(60);

/// Copies until both directions have ended.
pub(super) async fn splice(one: impl AsyncRead + AsyncWrite, other: impl AsyncRead + AsyncWrite) {
    let ((from_one, to_one), (from_other, to_other)) = (split(one), split(other));
    let (broken, ended) = (CancellationToken::new(), CancellationToken::new());
    let both = async {
        let forth = pass(from_one, to_other, &broken, &ended);
        tokio::join!(forth, pass(from_other, to_one, &broken, &ended));
    };
    let overdue = async {
        tokio::join!(broken.cancelled(), ended.cancelled());
        tokio::time::sleep(LINGER).await;
    };
    tokio::select! {
        () = both => {}
        () = overdue => {}
    }
}

/// Reads on when `to` has failed: a sender that waits for room may not read either.
async fn pass(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    broken: &CancellationToken,
    ended: &CancellationToken,
) {
    let (mut buffer, mut is_open) = (vec![0; BUFFER_BYTES], true);
    while let Ok(read @ 1..) = from.read(&mut buffer).await.inspect_err(|_| broken.cancel()) {
        if is_open && (to.write_all(&buffer[..read]).await.is_err() || to.flush().await.is_err()) {
            is_open = false;
            broken.cancel();
        }
    }
    ended.cancel();
    if to.shutdown().await.is_err() {
        broken.cancel();
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::duplex;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_bytes_of_a_side_that_has_left_reach_one_that_still_talks_and_never_closes() {
        let ((mut client, one), (mut server, other)) = (duplex(1000), duplex(8));
        client.write_all(&[7; 1000]).await.unwrap();
        drop(client);
        let serve = async {
            server.write_all(&[0; 100]).await.expect("output is read and dropped");
            let mut read = Vec::new();
            server.read_to_end(&mut read).await.unwrap();
            read
        };
        assert_eq!(tokio::join!(splice(one, other), serve).1, [7; 1000]);
    }
}
