use super::*;

const AGE: &str = "registration.min_age";

fn ballot(named: &[(&str, &str)]) -> Ballot {
    let mut ballot = Ballot::default();
    for (name, value) in [(AGE, "18"), (CURRENCY, "GBP"), (DECIMALS, "2")].iter().chain(named) {
        ballot.uses.set(name, value);
    }
    ballot.names = named.iter().map(|(name, _)| (*name).to_owned()).collect();
    ballot
}

fn electorate(size: usize, ballots: &[&[(&str, &str)]]) -> Electorate {
    let ballots = (1..).map(NodeId).zip(ballots.iter().map(|named| ballot(named))).collect();
    Electorate { size, ballots, stopped: BTreeSet::new() }
}

fn in_force(named: &[(&str, &str)], is_currency_fixed: bool) -> InForce {
    InForce { values: ballot(named).uses, is_currency_fixed }
}

#[test]
fn a_value_changes_once_a_majority_names_it_and_no_running_node_names_another() {
    let (old, new): (&[_], &[_]) = (&[(AGE, "19")], &[(AGE, "21")]);
    let age = |nodes: &Electorate| nodes.tally(&in_force(old, true)).values.text(AGE).to_owned();
    assert_eq!(age(&electorate(3, &[new, &[], &[]])), "19", "a minority");
    assert_eq!(age(&electorate(4, &[new, new, &[], &[]])), "19", "half");
    assert_eq!(age(&electorate(3, &[&[], &[], &[]])), "19", "removing the line resets nothing");
    assert_eq!(age(&electorate(3, &[new, new, &[]])), "21");
    let mut opposed = electorate(3, &[new, new, old]);
    assert_eq!(age(&opposed), "19");
    opposed.stopped.insert(NodeId(3));
    assert_eq!(age(&opposed), "21");
}

#[test]
fn a_value_that_joining_wrote_neither_blocks_a_change_nor_makes_one() {
    let (old, new): (&[_], &[_]) = (&[(AGE, "19")], &[(AGE, "21")]);
    let mut nodes = electorate(3, &[new, new, old]);
    nodes.ballots.get_mut(&NodeId(3)).unwrap().inherited.insert(AGE.into());
    assert_eq!(nodes.tally(&in_force(old, true)).values.text(AGE), "21");
    nodes.ballots.get_mut(&NodeId(2)).unwrap().inherited.insert(AGE.into());
    assert_eq!(nodes.tally(&in_force(old, true)).values.text(AGE), "19");
}

#[test]
fn the_currency_changes_with_its_decimals_until_there_is_money() {
    let yen: &[_] = &[(CURRENCY, "JPY")];
    let money = |in_force: InForce| format!("{} {}", in_force.values.text(CURRENCY), in_force.values.text(DECIMALS));
    let nodes = electorate(3, &[yen, yen, yen]);
    assert_eq!(money(nodes.tally(&in_force(&[], false))), "JPY 0");
    assert_eq!(money(nodes.tally(&in_force(&[], true))), "GBP 2");
    assert_eq!(money(electorate(3, &[yen, yen]).tally(&InForce::default())), "JPY 0");
    assert_eq!(money(electorate(3, &[yen, &[]]).tally(&InForce::default())), "GBP 2", "one founder is a minority");
    assert_eq!(electorate(3, &[yen]).tally(&InForce::default()), InForce::default(), "too few have been heard");
}

#[test]
fn an_upgraded_cluster_keeps_what_most_nodes_use_unless_the_currency_differs() {
    let older: &[_] = &[(AGE, "21")];
    assert_eq!(electorate(3, &[older, &[], &[]]).inherit(), Ok(in_force(&[], true)));
    assert_eq!(electorate(3, &[&[], older, older]).inherit(), Ok(in_force(older, true)));
    let why = electorate(3, &[&[], &[], &[(DECIMALS, "0")]]).inherit().unwrap_err();
    assert!(why.contains("n3 has GBP with 0 decimals"), "{why}");
}
