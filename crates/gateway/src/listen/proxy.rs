//! The PROXY protocol, versions 1 and 2, with which a load balancer passes on its client's address.
//! The format is in <https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt>.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use ipnet::IpNet;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;

use super::guarded::NOTICES;
use crate::limits;

const V1: &[u8] = b"PROXY ";
const V1_BYTES_MAX: usize = 107;
const V2: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";
/// The length of the prefix that tells a header of either version from the beginning of any protocol.
const PREFIX_BYTES: usize = V1.len();

/// The addresses whose connections to a port begin with a header.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Proxies(Vec<IpNet>);

impl Proxies {
    /// Whether the port expects no header from anybody.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The networks in order, as a setting lists them. `None` if there are none.
    #[must_use]
    pub fn to_setting(&self) -> Option<String> {
        let mut networks: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        networks.sort();
        (!networks.is_empty()).then(|| networks.join(","))
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        (self.0.iter()).any(|network| network.contains(&address.to_canonical()))
    }
}

impl FromStr for Proxies {
    /// The entry that is neither an address nor a network.
    type Err = String;

    fn from_str(list: &str) -> Result<Self, String> {
        let entries = list.split(',').map(str::trim).filter(|it| !it.is_empty());
        let network = |entry: &str| match entry.parse::<IpAddr>() {
            Ok(address) => Ok(address.to_canonical().into()),
            Err(_) => entry.parse().map_err(|_| entry.to_owned()),
        };
        entries.map(network).collect::<Result<_, _>>().map(Self)
    }
}

/// Reads a load balancer's header, and not a byte more. Returns the client's address, which is `proxy` if the header has none.
/// Returns `None` if the connection must be closed.
pub(super) async fn client_of(
    stream: &mut TcpStream,
    proxy: SocketAddr,
    protocol: &str,
) -> Option<SocketAddr> {
    match tokio::time::timeout(limits::HANDSHAKE_WAIT_MAX, read_header(stream)).await {
        Ok(Ok(client)) => return Some(client.unwrap_or(proxy)),
        // A health check may connect and close without a word.
        Ok(Err(error)) if error.kind() != io::ErrorKind::InvalidData => {}
        Ok(Err(_)) | Err(_) => NOTICES.once(&format!(
            "{} sent no valid PROXY header to the port of {protocol}; let it send one, or remove it from that port's `proxy_protocol_from`",
            proxy.ip().to_canonical()
        )),
    }
    None
}

async fn read_header(stream: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let invalid = || io::Error::from(io::ErrorKind::InvalidData);
    let mut header = [0; V1_BYTES_MAX];
    let mut length = stream.read_exact(&mut header[..PREFIX_BYTES]).await?;
    if header.starts_with(V1) {
        while header[length - 1] != b'\n' {
            let rest = &mut header[length..];
            let seen = stream.peek(rest).await?;
            let end = rest[..seen].iter().position(|byte| *byte == b'\n');
            match end.map_or(seen, |end| end + 1) {
                0 => return Err(invalid()),
                more => length += stream.read_exact(&mut rest[..more]).await?,
            }
        }
        return parse_v1(&header[PREFIX_BYTES..length]).ok_or_else(invalid);
    }
    if !header.starts_with(&V2[..PREFIX_BYTES]) {
        return Err(invalid());
    }
    stream
        .read_exact(&mut header[PREFIX_BYTES..V2.len()])
        .await?;
    if !header.starts_with(V2) {
        return Err(invalid());
    }
    let (command, family) = (stream.read_u8().await?, stream.read_u8().await?);
    let mut rest = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut rest).await?;
    parse_v2(command, family, &rest).ok_or_else(invalid)
}

/// Parses the line after `PROXY `. The outer `None` means that it is malformed.
fn parse_v1(line: &[u8]) -> Option<Option<SocketAddr>> {
    let line = str::from_utf8(line).ok()?.strip_suffix("\r\n")?;
    let ip = |family: &str, text: &str| {
        let ip: IpAddr = text.parse().ok()?;
        (family == if ip.is_ipv4() { "TCP4" } else { "TCP6" }).then_some(ip)
    };
    match line.split(' ').collect::<Vec<_>>()[..] {
        ["UNKNOWN", ..] => Some(None),
        [family, from, to, from_port, to_port] => {
            ip(family, to).zip(to_port.parse::<u16>().ok())?;
            Some(Some((ip(family, from)?, from_port.parse().ok()?).into()))
        }
        _ => None,
    }
}

/// Parses the addresses of a binary header, and ignores the extensions after them. The outer `None` means that it is malformed.
fn parse_v2(command: u8, family: u8, rest: &[u8]) -> Option<Option<SocketAddr>> {
    const LOCAL: u8 = 0x20;
    const PROXY: u8 = 0x21;
    const TCP4: u8 = 0x11;
    const TCP6: u8 = 0x21;
    let (ip, ip_bytes): (IpAddr, usize) = match (command, family) {
        (PROXY, TCP4) => (Ipv4Addr::from(*rest.first_chunk::<4>()?).into(), 4),
        (PROXY, TCP6) => (Ipv6Addr::from(*rest.first_chunk::<16>()?).into(), 16),
        // Unspecified, UDP or a Unix socket: the specification lets a receiver use the connection's own address.
        (PROXY, 0x00 | 0x12 | 0x22 | 0x31 | 0x32) | (LOCAL, _) => return Some(None),
        _ => return None,
    };
    let [high, low, _, _] = *rest.get(2 * ip_bytes..)?.first_chunk()?;
    Some(Some((ip, u16::from_be_bytes([high, low])).into()))
}

/// Watches the first bytes that a protocol reads for a header: one from an address that is not listed, or a second one.
#[derive(Debug, Default)]
pub(super) struct StrayHeader(Vec<u8>);

impl StrayHeader {
    /// Whether the connection begins with a header, or `None` if more bytes are needed to tell.
    pub(super) fn is_in(&mut self, next: &[u8]) -> Option<bool> {
        let wanted = PREFIX_BYTES - self.0.len();
        self.0.extend(next.iter().take(wanted));
        let may_be = V1.starts_with(&self.0) || V2.starts_with(&self.0);
        (!may_be || self.0.len() == PREFIX_BYTES).then_some(may_be)
    }

    /// Logs why the connection is closed.
    pub(super) fn report(from: IpAddr, protocol: &str, is_proxied: bool) {
        NOTICES.once(&match is_proxied {
            true => format!("a load balancer in `proxy_protocol_from` sent two PROXY headers to the port of {protocol}; let it read the first one, if that comes from another balancer"),
            false => format!("{from} sent a PROXY header to the port of {protocol}; if it is a load balancer, list it in that port's `proxy_protocol_from`"),
        });
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    const PROXY: &str = "10.0.0.9:1";

    /// Sends `bytes` one at a time. Returns the client's address, and what is left to read.
    async fn read(bytes: Vec<u8>) -> Option<(String, String)> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut balancer = TcpStream::connect(listener.local_addr().unwrap())
            .await
            .unwrap();
        let (mut stream, _) = listener.accept().await.unwrap();
        balancer.set_nodelay(true).unwrap();
        tokio::spawn(async move {
            for byte in bytes {
                balancer.write_u8(byte).await?;
                tokio::task::yield_now().await;
            }
            io::Result::Ok(())
        });
        let client = client_of(&mut stream, PROXY.parse().unwrap(), "test").await?;
        let mut left = String::new();
        stream.read_to_string(&mut left).await.unwrap();
        Some((client.to_string(), left))
    }

    fn binary(command: u8, family: u8, rest: &[u8]) -> Vec<u8> {
        [
            V2,
            &[command, family],
            &(rest.len() as u16).to_be_bytes(),
            rest,
        ]
        .concat()
    }

    #[tokio::test]
    async fn a_header_gives_the_clients_address_and_leaves_what_follows() {
        let four = [192, 0, 2, 7, 10, 0, 0, 1, 0x30, 0x39, 0, 1];
        let six = [&Ipv6Addr::LOCALHOST.octets()[..], &[0; 16], &four[8..]].concat();
        for (header, client) in [
            (
                b"PROXY TCP4 192.0.2.7 10.0.0.1 12345 1\r\n".to_vec(),
                "192.0.2.7:12345",
            ),
            (
                b"PROXY TCP6 2001:db8::7 ::1 12345 1\r\n".to_vec(),
                "[2001:db8::7]:12345",
            ),
            (b"PROXY UNKNOWN\r\n".to_vec(), PROXY),
            (binary(0x21, 0x11, &four), "192.0.2.7:12345"),
            (
                binary(0x21, 0x11, &[&four[..], &[4, 0, 1, 9]].concat()),
                "192.0.2.7:12345",
            ),
            (binary(0x21, 0x21, &six), "[::1]:12345"),
            (binary(0x20, 0x11, &four), PROXY),
            (binary(0x21, 0, &[]), PROXY),
        ] {
            let got = read([&header[..], b"PING\r\n"].concat()).await;
            assert_eq!(
                got,
                Some((client.to_owned(), "PING\r\n".to_owned())),
                "{header:?}"
            );
        }
    }

    #[tokio::test]
    async fn a_missing_or_malformed_header_is_refused() {
        for bytes in [
            b"*1\r\n$4\r\nPING\r\n".to_vec(),
            b"PROXY TCP4 192.0.2.7 10.0.0.1 12345 1\n".to_vec(),
            b"PROXY TCP4 ::1 ::1 12345 1\r\n".to_vec(),
            b"PROXY TCP4 192.0.2.7 10.0.0.1 65536 1\r\n".to_vec(),
            b"PROXY TCP4 192.0.2.7".to_vec(),
            format!("PROXY UNKNOWN {}\r\n", "x".repeat(100)).into_bytes(),
            binary(0x21, 0x11, &[0; 11]),
            binary(0x22, 0x11, &[0; 12]),
            binary(0x11, 0x11, &[0; 12]),
        ] {
            assert_eq!(read(bytes.clone()).await, None, "{bytes:?}");
        }
    }

    #[test]
    fn a_stray_header_is_seen_in_any_pieces() {
        for (bytes, is_header) in [
            (V1, true),
            (V2, true),
            (b"PRI * HTTP", false),
            (b"\r\n\r\nPING", false),
        ] {
            for piece in 1..=bytes.len() {
                let mut stray = StrayHeader::default();
                assert_eq!(
                    bytes.chunks(piece).find_map(|next| stray.is_in(next)),
                    Some(is_header)
                );
            }
        }
    }

    #[test]
    fn a_list_has_addresses_and_networks() {
        let proxies: Proxies = "10.0.0.9, 10.0.1.0/24,fd00::/8".parse().unwrap();
        let has = |address: &str| proxies.contains(address.parse().unwrap());
        assert!(has("10.0.0.9") && has("::ffff:10.0.1.77") && has("fd00::1"));
        assert!(!has("10.0.0.8") && !has("::1"));
        assert!(" ".parse::<Proxies>().unwrap().is_empty());
        assert_eq!("10.0.0.9,lb".parse::<Proxies>(), Err("lb".to_owned()));
    }
}
