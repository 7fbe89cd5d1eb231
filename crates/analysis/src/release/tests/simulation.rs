//! Gates between equal versions of random APIs, and between versions with one defect.

use fastrand::Rng;
use serde_json::{Map, Value, json};

use super::{add, *};

const OPERATIONS: usize = 32;
/// Requests of each operation in a period, and the number of their bodies that are read. The shortest gate has about as many.
const REQUESTS: u32 = 170;
const BODIES: u32 = 20;

/// Description of random values.
enum Schema {
    Scalar,
    /// Fields with the probabilities that they exist and that they are null.
    Object(Vec<(String, f64, f64, Self)>),
    /// Items with the probability of an empty list.
    List(f64, Box<Self>),
    Map(Box<Self>),
}

impl Schema {
    fn new(rng: &mut Rng, depth: u32) -> Self {
        match if depth == 0 { 0 } else { rng.u32(0..3 + 4 * depth) } {
            0 if depth < 3 => {
                let field = |index: u8| {
                    let presence = [1.0, 1.0, 0.99, 0.9, 0.7, 0.3][rng.usize(..6)];
                    (format!("field{index}"), presence, [0.0, 0.1, 0.9][rng.usize(..3)], Self::new(rng, depth + 1))
                };
                Self::Object((0..6).map(field).collect())
            }
            1 if depth < 3 => Self::List(rng.f64(), Box::new(Self::new(rng, depth + 1))),
            2 if depth < 3 => Self::Map(Box::new(Self::new(rng, depth + 1))),
            _ => Self::Scalar,
        }
    }

    fn draw(&self, rng: &mut Rng) -> Value {
        match self {
            Self::Scalar if rng.u8(..20) == 0 => json!("unknown"),
            Self::Scalar if rng.bool() => json!(rng.u32(..)),
            Self::Scalar => json!(rng.f64()),
            Self::Object(fields) => {
                let mut object = Map::new();
                for (name, presence, nullness, schema) in fields {
                    if rng.f64() < *presence {
                        object.insert(name.clone(), if rng.f64() < *nullness { Value::Null } else { schema.draw(rng) });
                    }
                }
                object.into()
            }
            Self::List(emptiness, _) if rng.f64() < *emptiness => json!([]),
            Self::List(_, item) => (0..rng.u8(1..4)).map(|_| item.draw(rng)).collect(),
            // Some of these IDs look like names.
            Self::Map(value) => (0..rng.u8(..4)).map(|_| (format!("{:x}", rng.u16(..)), value.draw(rng))).collect(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Defect {
    None,
    Rejects,
    LosesField,
    Slower,
}

/// Returns the result for one random operation. Its IDs can be missing, and each period has its own speed and its own stalls.
fn simulate(rng: &mut Rng, defect: Defect) -> Comparison {
    let (schema, usual_milliseconds) = (Schema::new(rng, 0), 100_f64.powf(rng.f64()));
    let unknown_ids = [0.0, 0.0, 0.1, 0.5][rng.usize(..4)];
    let mut period = |defect: Defect, first: Option<&Operation>| {
        let (mut period, mut bodies) = (Operation::default(), 0);
        let (speed, stalls) = (0.9 + 0.2 * rng.f64(), 0.03 * rng.f64());
        for _ in 0..REQUESTS {
            let status = if defect == Defect::Rejects || rng.f64() < unknown_ids { 404 } else { 200 };
            let mut milliseconds = usual_milliseconds * speed * (0.5 - (1.0 - rng.f64()).ln());
            milliseconds *= if defect == Defect::Slower { 10.0 } else { 1.0 };
            milliseconds += if rng.f64() < stalls { 500.0 * rng.f64() } else { 0.0 };
            let body = (status == 200 && bodies < BODIES).then(|| match defect {
                Defect::LosesField => json!({"data": schema.draw(rng)}),
                _ => json!({"id": 1, "data": schema.draw(rng)}),
            });
            bodies += u32::from(body.is_some());
            add(&mut period, status, milliseconds, body.as_ref(), first);
        }
        period
    };
    let first = period(Defect::None, None);
    let (new, last) = (period(defect, Some(&first)), period(Defect::None, Some(&first)));
    compare(&new, &[&first, &last], true)
}

/// Returns the number of gates between equal versions that don't succeed.
fn count_false_alarms(gates: u64) -> usize {
    let has_alarm = |seed: &u64| {
        let mut rng = Rng::with_seed(*seed);
        let mut results = (0..OPERATIONS).map(|_| simulate(&mut rng, Defect::None));
        results.any(|result| !result.regressions.is_empty() || result.undecided.is_some())
    };
    (0..gates).filter(has_alarm).count()
}

/// `docs/development/error-rates.md` has the result of the long campaign.
#[test]
fn less_than_one_percent_of_gates_between_equal_versions_do_not_succeed() {
    let gates = if std::env::var("SOAK_EXPLORE").is_ok_and(|it| it == "long") { 1_000 } else { 10 };
    let alarms = count_false_alarms(gates);
    println!("{alarms} of {gates} gates did not succeed");
    assert!(100 * (alarms as u64) < gates);
}

#[test]
fn one_defect_is_found_in_noise() {
    for defect in [Defect::Rejects, Defect::LosesField, Defect::Slower] {
        let found = (0..50).filter(|seed| !simulate(&mut Rng::with_seed(*seed), defect).regressions.is_empty()).count();
        println!("{defect:?}: found in {found} of 50 operations");
        assert!(found >= 45);
    }
}
