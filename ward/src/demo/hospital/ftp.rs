//! A device that logs in to an FTP server, and as much of that server as a login needs (RFC 959).

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

/// Serves one connection after the other, until it is dropped.
pub(super) async fn serve(listener: TcpListener) {
    while let Ok((stream, _)) = listener.accept().await {
        // The device notices a failure.
        drop(timeout(TIMEOUT, answer(stream)).await);
    }
}

/// Logs in with a password in clear, and leaves.
pub(super) async fn log_in(address: SocketAddr) -> io::Result<()> {
    let mut stream = BufReader::new(TcpStream::connect(address).await?);
    for (command, code) in [
        ("", "220"),
        ("USER ecg\r\n", "331"),
        ("PASS invented\r\n", "230"),
        ("QUIT\r\n", "221"),
    ] {
        stream.write_all(command.as_bytes()).await?;
        if !read_line(&mut stream).await?.starts_with(code) {
            return Err(io::Error::other(format!("the reply {code} did not come")));
        }
    }
    Ok(())
}

async fn answer(stream: TcpStream) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    stream.write_all(b"220 Ready\r\n").await?;
    loop {
        let reply = match read_line(&mut stream).await?.get(..4) {
            Some("USER") => "331 Password required\r\n",
            Some("PASS") => "230 Logged in\r\n",
            Some("QUIT") => "221 Goodbye\r\n",
            Some(_) => "502 Not implemented\r\n",
            None => return Ok(()),
        };
        stream.write_all(reply.as_bytes()).await?;
    }
}

async fn read_line(stream: &mut BufReader<TcpStream>) -> io::Result<String> {
    let mut line = String::new();
    stream.take(LINE_BYTES_MAX).read_line(&mut line).await?;
    Ok(line)
}

const TIMEOUT: Duration = Duration::from_secs(10);
const LINE_BYTES_MAX: u64 = 512;
