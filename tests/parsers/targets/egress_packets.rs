//! The frames that pods send to the relay of a rootless node: answers go back to the sender.

use std::net::SocketAddrV4;

use packet::{Flow, Kind, Packet, Unreachable, answer};

#[path = "../../../network/host/src/egress/packet.rs"]
#[expect(dead_code, reason = "the relay has more answers than the target needs")]
mod packet;

pub const FINDINGS: &[&[u8]] = &[];

/// The headers of virtio and Ethernet, which are not read.
const LINK_BYTES: usize = 24;

pub fn run(input: &[u8]) -> Option<()> {
    let frame = [&[0; LINK_BYTES], input].concat();
    let packet = Packet::parse(&frame)?;
    let flow = packet.flow;
    let payload = packet.payload().to_vec();
    assert!(packet.admitted().ends_with(&payload));
    assert!(packet.quote().unreachable(Unreachable::Host).len() > LINK_BYTES);
    match packet.kind {
        Kind::Tcp => {
            if let Some(reset) = packet.reset() {
                let reset = Packet::parse(&reset).expect("our own reset is read");
                assert_eq!((reset.flow, reset.reset()), (flow.reversed(), None));
            }
        }
        Kind::Udp => {
            let reply = answer(Kind::Udp, flow, &payload).expect("any datagram is passed on");
            let reply = Packet::parse(&reply).expect("our own datagram is read");
            assert_eq!((reply.flow, reply.payload()), (flow.reversed(), &payload[..]));
        }
        Kind::Echo => {
            let reply = answer(Kind::Echo, flow, &payload).expect("a request has a whole header");
            // The identifier, the sequence number and the data.
            assert!(reply.ends_with(&payload[4..]));
        }
    }
    Some(())
}

pub fn examples() -> Vec<Vec<u8>> {
    let end = |text: &str| text.parse::<SocketAddrV4>().expect("an address");
    let flow = Flow { source: end("10.244.0.5:40000"), destination: end("192.0.2.7:80") };
    let datagram =
        answer(Kind::Udp, flow, b"\0\0\0\x09\x50\x02\0\0\0\0\0\0data").expect("a datagram");
    let echo = answer(Kind::Echo, flow, b"\x08\0\0\0\0\x01\0\x02data").expect("an echo request");
    let mut segment = datagram.clone();
    segment[LINK_BYTES + 9] = 6; // The protocol's number.
    [datagram, echo, segment].map(|frame| frame[LINK_BYTES..].to_vec()).into()
}
