//! The least that a pair with Ward's connections can do: an edge and a core, a thread a core each,
//! tunnels that are used again, one read and one write a message. It has no TLS, no admission, no
//! log and no handling of failures, so what it costs is the kernel's and the runtime's.
//!
//! A frame is a length of four bytes and as many bytes; an empty one ends a direction.

use std::cell::RefCell;
use std::io;
use std::net::SocketAddr;

use clap::Parser;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};

#[derive(Clone, Copy, Parser)]
struct Args {
    #[arg(value_enum)]
    half: Half,
    listen: SocketAddr,
    target: SocketAddr,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Half {
    Edge,
    Core,
}

struct Tunnel {
    from: BufReader<OwnedReadHalf>,
    to: OwnedWriteHalf,
    frame: Vec<u8>,
}

thread_local! {
    static IDLE: RefCell<Vec<Tunnel>> = const { RefCell::new(Vec::new()) };
}

const BUFFER_BYTES: usize = 64 * 1024;

fn main() -> io::Result<()> {
    let args = Args::parse();
    sys::harden::raise_open_files()?;
    let listener = std::net::TcpListener::bind(args.listen)?;
    rustix::net::listen(&listener, 4096)?;
    listener.set_nonblocking(true)?;
    for _ in 1..std::thread::available_parallelism()?.get() {
        let listener = listener.try_clone()?;
        std::thread::spawn(move || accept(listener, args));
    }
    accept(listener, args)
}

#[tokio::main(flavor = "current_thread")]
async fn accept(listener: std::net::TcpListener, args: Args) -> io::Result<()> {
    let listener = TcpListener::from_std(listener)?;
    loop {
        let (accepted, _) = listener.accept().await?;
        accepted.set_nodelay(true)?;
        sys::task::spawn_connection("connection", async move {
            match args.half {
                Half::Edge => serve_device(accepted, args.target).await,
                Half::Core => serve_tunnel(Tunnel::new(accepted), args.target).await,
            }
        });
    }
}

async fn serve_device(device: TcpStream, core: SocketAddr) -> io::Result<()> {
    let mut tunnel = match IDLE.with_borrow_mut(Vec::pop) {
        Some(idle) => idle,
        None => Tunnel::new(connect(core).await?),
    };
    tunnel.forward(device).await?;
    IDLE.with_borrow_mut(|idle| idle.push(tunnel));
    Ok(())
}

async fn serve_tunnel(mut tunnel: Tunnel, server: SocketAddr) -> io::Result<()> {
    while !tunnel.from.fill_buf().await?.is_empty() {
        tunnel.forward(connect(server).await?).await?;
    }
    Ok(())
}

async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

impl Tunnel {
    fn new(stream: TcpStream) -> Self {
        let (from, to) = stream.into_split();
        Self {
            from: BufReader::with_capacity(BUFFER_BYTES, from),
            to,
            frame: vec![0; BUFFER_BYTES],
        }
    }

    async fn forward(&mut self, mut local: TcpStream) -> io::Result<()> {
        let (mut from_local, mut to_local) = local.split();
        let Self { from, to, frame } = self;
        let send = async {
            loop {
                let count = from_local.read(&mut frame[4..]).await?;
                frame[..4].copy_from_slice(&(count as u32).to_be_bytes());
                to.write_all(&frame[..4 + count]).await?;
                if count == 0 {
                    return Ok(());
                }
            }
        };
        let receive = async {
            while let mut left @ 1.. = from.read_u32().await? as usize {
                while left > 0 {
                    let bytes = from.fill_buf().await?;
                    let count = to_local.write(&bytes[..left.min(bytes.len())]).await?;
                    if count == 0 {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    }
                    from.consume(count);
                    left -= count;
                }
            }
            to_local.shutdown().await
        };
        tokio::try_join!(send, receive).map(drop)
    }
}
