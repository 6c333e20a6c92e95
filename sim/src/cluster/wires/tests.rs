use std::num::NonZeroU32;

use super::*;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);

fn wires() -> Wires {
    wires_of(Net { lost: 100, ..Net::clean(1_000, 3_000) })
}

fn wires_of(net: Net) -> Wires {
    let mut wires = Wires::new(net, 7, [A, B]);
    wires.joined(0, A);
    wires.joined(0, B);
    assert_eq!(wires.tend(0), [Change::Connected(A, B)]);
    wires
}

fn all(wires: &mut Wires, now: u64) -> Vec<u8> {
    std::iter::from_fn(|| wires.arrived(now)).map(|flight| flight.frame[0]).collect()
}

fn send(wires: &mut Wires, now: u64, frames: std::ops::Range<u8>) {
    for n in frames {
        wires.send(now, A, B, Class::Raft, Bytes::copy_from_slice(&[n]));
    }
}

#[test]
fn frames_of_a_class_arrive_in_order_however_late() {
    let mut wires = wires();
    send(&mut wires, 0, 0..50);
    assert!(all(&mut wires, 999).is_empty());
    assert_eq!(all(&mut wires, 1_000_000), (0..50).collect::<Vec<_>>());
}

#[test]
fn reordered_frames_all_arrive_and_none_later_than_a_lost_one() {
    let mut wires = wires_of(Net { reordered: 200, ..Net::clean(1_000, 3_000) });
    send(&mut wires, 0, 0..50);
    let mut arrived = all(&mut wires, 3_000 + RESENT_WITHIN_US);
    assert!(!arrived.is_sorted());
    arrived.sort_unstable();
    assert_eq!(arrived, (0..50).collect::<Vec<_>>());
}

#[test]
fn duplicated_frames_come_twice_but_for_calls() {
    let mut wires = wires_of(Net { duplicated: 1_000, ..Net::clean(1_000, 3_000) });
    send(&mut wires, 0, 0..50);
    wires.send(0, A, B, Class::Request, Bytes::from_static(&[50]));
    let (mut soon, late) = (all(&mut wires, 1_000_000), all(&mut wires, 10_000_000));
    assert!(!late.is_empty(), "some copies outlast an election");
    soon.extend(late);
    soon.sort_unstable();
    assert_eq!(soon, (0..50).flat_map(|n| [n, n]).chain([50]).collect::<Vec<_>>());
}

#[test]
fn disorder_ends_with_the_faults() {
    let mut wires = wires_of(Net { duplicated: 500, reordered: 500, ..Net::clean(1_000, 3_000) });
    wires.harm_no_more();
    send(&mut wires, 0, 0..50);
    assert_eq!(all(&mut wires, 10_000_000), (0..50).collect::<Vec<_>>());
}

#[test]
fn a_short_cut_delays_and_a_long_one_loses() {
    let mut wires = wires();
    send(&mut wires, 0, 0..3);
    wires.cut(0, A, B);
    assert!(all(&mut wires, 500_000).is_empty());
    assert!(wires.tend(500_000).is_empty());
    wires.heal(500_000, A, B);
    assert_eq!(all(&mut wires, 1_000_000), [0, 1, 2]);

    send(&mut wires, 1_000_000, 3..5);
    wires.cut(1_000_000, B, A);
    wires.cut(1_000_000, A, B);
    assert!(wires.lost().is_none());
    assert_eq!(wires.tend(2_600_000), [Change::Disconnected(A, B)]);
    wires.heal(2_700_000, B, A);
    wires.heal(2_700_000, A, B);
    assert!(all(&mut wires, 3_000_000).is_empty());
    let lost = std::iter::from_fn(|| wires.lost()).map(|flight| flight.frame[0]);
    assert_eq!(lost.collect::<Vec<_>>(), [3, 4]);
    assert_eq!(wires.tend(3_000_000), [Change::Connected(A, B)]);
}

#[test]
fn the_connection_for_bulk_breaks_alone() {
    let mut wires = wires();
    send(&mut wires, 0, 0..3);
    wires.send(0, A, B, Class::Bulk, Bytes::copy_from_slice(&[9]));
    let Some(Change::BulkLost(first, second)) = wires.reset_bulk(500, A, B) else { panic!("it was up") };
    wires.send(600, A, B, Class::Bulk, Bytes::copy_from_slice(&[10]));
    let mut heard = all(&mut wires, 1_000_000);
    heard.sort_unstable();
    assert_eq!(heard, [0, 1, 2, 10], "what was under way on it is lost, and nothing else");
    assert_eq!(wires.tend(2_000_000), [Change::BulkLost(second, first)]);
    assert!(wires.tend(2_100_000).is_empty());
}

#[test]
fn who_hears_nothing_gives_up_first() {
    for healed in [false, true] {
        let mut wires = wires();
        wires.cut(0, A, B);
        send(&mut wires, 0, 0..3);
        wires.send(1_400_000, B, A, Class::Raft, Bytes::copy_from_slice(&[7]));
        assert_eq!(wires.tend(1_500_000), [Change::GivenUp(B, A)]);
        assert_eq!(all(&mut wires, 1_600_000), [7], "what was under way the other way arrives");
        assert!(wires.tend(2_200_000).is_empty());
        send(&mut wires, 2_200_000, 3..5);
        if healed {
            wires.heal(2_250_000, A, B);
        }
        let until = if healed { 2_250_000 } else { 3_100_000 };
        assert_eq!(wires.tend(until), [Change::GivenUp(A, B)]);
        wires.heal(3_200_000, A, B);
        assert!(all(&mut wires, 3_300_000).is_empty(), "nothing of the old connection arrives");
        assert_eq!(wires.tend(3_300_000), [Change::Connected(A, B)]);
        send(&mut wires, 3_300_000, 5..7);
        assert_eq!(all(&mut wires, 3_400_000), [5, 6]);
    }
}

#[test]
fn who_goes_on_finds_some_of_what_was_sent_meanwhile_and_the_rest_follows() {
    let mut wires = wires();
    wires.pause(0, B);
    send(&mut wires, 0, 0..50);
    assert!(all(&mut wires, 500_000).is_empty());
    let mut heard: Vec<u8> = wires.resume(500_000, B).iter().map(|flight| flight.frame[0]).collect();
    let found = heard.len();
    heard.extend(all(&mut wires, 1_000_000));
    assert_eq!(heard, (0..50).collect::<Vec<_>>());
    assert!((1..50).contains(&found), "{found} of 50 frames were there at once");
}

#[test]
fn of_what_a_node_had_sent_when_it_died_only_the_first_arrives() {
    let arrived = (0..40).map(|at| {
        let mut wires = wires();
        send(&mut wires, at, 0..10);
        wires.left(at, A);
        let heard = all(&mut wires, 1_000_000);
        assert_eq!(heard, (0..heard.len() as u8).collect::<Vec<_>>());
        assert_eq!(heard.len() + std::iter::from_fn(|| wires.lost()).count(), 10);
        heard.len()
    });
    let arrived: BTreeSet<usize> = arrived.collect();
    assert!(arrived.len() > 5, "of ten frames there arrive {arrived:?}");
}

#[test]
fn what_was_sent_to_a_node_that_died_never_reaches_its_next_life() {
    let mut wires = wires();
    send(&mut wires, 0, 0..3);
    wires.left(500, B);
    assert!(all(&mut wires, 100_000).is_empty());
    send(&mut wires, 100_000, 3..5);
    assert_eq!(wires.joined(101_000, B), [Change::Disconnected(B, A)]);
    assert_eq!(wires.tend(300_000), [Change::Connected(A, B)]);
    assert!(all(&mut wires, 1_000_000).is_empty());
}

#[test]
fn a_link_that_was_slow_is_in_the_way_until_its_late_frames_have_come() {
    let mut wires = wires();
    wires.slow(A, B, 2_000_000);
    send(&mut wires, 0, 0..1);
    wires.heal_all(0);
    send(&mut wires, 0, 1..2);
    assert!(all(&mut wires, 2_000_000).is_empty() && wires.open(2_000_000, A, B).is_none());
    assert_eq!(all(&mut wires, 2_100_000), [0, 1]);
    assert!(wires.open(2_100_000, A, B).is_some());
}

/// With frames of these classes under way, each of which takes the link a second, and holds the number of its class.
fn thin_wires(classes: &[Class]) -> Wires {
    let mut wires = wires();
    wires.net.kb_per_s = NonZeroU32::new(120);
    classes.iter().for_each(|class| wires.send(0, A, B, *class, vec![*class as u8; 120_000].into()));
    wires
}

/// What arrives a little after each of the first five full seconds.
fn second_by_second(wires: &mut Wires) -> [Vec<u8>; 5] {
    std::array::from_fn(|second| {
        let now = second as u64 * 1_000_000 + 100_000;
        wires.tend(now);
        all(wires, now)
    })
}

#[test]
fn on_a_thin_link_raft_goes_before_requests_and_bulk_gets_half() {
    let mut wires = thin_wires(&[Class::Request, Class::Bulk, Class::Raft, Class::Raft]);
    assert!(wires.open(0, A, B).is_none());
    let mut arrived = second_by_second(&mut wires);
    arrived[2].sort_unstable();
    assert_eq!(arrived, [vec![], vec![], vec![0, 2], vec![0], vec![1]]);
    assert!(wires.open(5_000_000, A, B).is_some());
}

#[test]
fn what_waits_for_a_connection_that_breaks_holds_up_nothing() {
    let mut wires = thin_wires(&[Class::Bulk, Class::Raft]);
    wires.reset_bulk(0, A, B);
    assert_eq!(second_by_second(&mut wires)[1], [0]);
    assert_eq!(wires.lost().map(|flight| flight.class), Some(Class::Bulk));
}
