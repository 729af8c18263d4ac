use proptest::prelude::*;

use super::*;
use crate::testing::question;

const RECORDS: &str = r#"
$TTL 1h
@ IN SOA ns first\.last ( 7 2h 30m ; a comment
    1w 60 )
  NS ns
  MX 10 mail.other.test.
ns 5 A 192.0.2.1
a\046b IN 5 AAAA 2001:db8::1
_s._tcp SRV 1 2 3 ns
t TXT "a;b \"c\"" ""
u TYPE999 \# 2 beef
"#;

fn sample() -> Message {
    let mut message = Message::new(question("Example.test ANY"), flag::RESPONSE);
    message.answers = zone_file::parse(RECORDS, &message.question.name).expect("records");
    message.edns = Some(Edns { udp_size: 700, dnssec_ok: true, cookie: vec![7; 8], version: 0 });
    message.rcode = Rcode::BADVERS;
    message
}

#[test]
fn a_message_survives_with_and_without_compression() {
    let message = sample();
    let plain = encode(&message, Size::STREAM);
    let compressed = encode(&message, Size { plain: 100, most: 512 });
    assert!(compressed.len() < plain.len());
    assert_eq!(decode(&plain).as_ref(), Some(&message));
    assert_eq!(decode(&compressed).as_ref(), Some(&message));
    assert_eq!(message.answers[6].data, Data::Opaque(b"\x07a;b \"c\"\0"[..].into()));
    assert_eq!((message.answers[1].ttl, message.answers[4].ttl), (3600, 5));
}

#[test]
fn truncation_keeps_whole_records_and_edns() {
    let mut message = sample();
    message.answers = vec![message.answers[3].clone(); 100];
    let cut = decode(&encode(&message, Size { plain: 512, most: 512 })).expect("a message");
    assert!(cut.has(flag::TRUNCATED));
    assert_eq!((cut.answers.len(), cut.edns), (28, message.edns));
}

#[test]
fn a_pointer_to_itself_is_malformed() {
    assert_eq!(decode(&[0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0xc0, 12, 0, 1, 0, 1]), None);
}

proptest! {
    #[test]
    fn damaged_messages_are_refused_or_survive(changes: [(usize, u8); 3]) {
        let mut bytes = encode(&sample(), Size { plain: 100, most: 512 });
        let length = bytes.len();
        changes.iter().for_each(|(at, byte)| bytes[at % length] = *byte);
        if let Some(message) = decode(&bytes) {
            prop_assert_eq!(decode(&encode(&message, Size::STREAM)), Some(message));
        }
    }

    #[test]
    fn records_of_any_text_can_be_sent(text in r#"[aé\\0.@]{1,5} (TXT|NS) [aé\\0"(); .\n]{0,12}"#) {
        if let Ok(answers) = zone_file::parse(&text, &Name::root()) {
            let message = Message { answers, ..sample() };
            prop_assert_eq!(decode(&encode(&message, Size::STREAM)), Some(message));
        }
    }
}
