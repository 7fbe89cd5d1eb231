//! Model of a bad link, which decides when each packet arrives. It does no I/O.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use clap::Args;
use fastrand::Rng;

use super::{packet::Packet, queue::Capacity};
use soak_api::status::injection::FaultFigures;

/// Time for which a packet can wait for bandwidth, as in the buffer of a router. Further ones are dropped.
const BUFFER_TIME: Duration = Duration::from_millis(100);
/// Number of bytes that this buffer holds at least, so that a slow link lets a burst pass.
const MIN_BUFFER_BYTES: f64 = 32_768.0;

/// Properties of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Args)]
pub struct Impairment {
    /// Delay in milliseconds.
    #[arg(long, default_value_t = 0)]
    pub delay_ms: u64,
    /// Largest random change of the delay in milliseconds.
    #[arg(long, default_value_t = 0)]
    pub jitter_ms: u64,
    /// Share of the packets that are dropped, from 0 to 1.
    #[arg(long, default_value_t = 0.0)]
    pub loss: f64,
    /// Bandwidth in bits per second.
    #[arg(long)]
    pub bits_per_second: Option<f64>,
}

pub(super) struct Link {
    impairment: Impairment,
    capacity: Capacity,
    random: Rng,
    /// Packets with the times at which they arrive, in both of their orders.
    held: VecDeque<(Packet, Instant)>,
    held_bytes: u64,
    /// Time until which earlier packets use the bandwidth.
    busy_until: Option<Instant>,
    packets: u64,
    delayed: u64,
    dropped: u64,
}

impl Link {
    pub(super) fn new(impairment: Impairment, capacity: Capacity, random: Rng) -> Self {
        Self {
            impairment,
            capacity,
            random,
            held: VecDeque::new(),
            held_bytes: 0,
            busy_until: None,
            packets: 0,
            delayed: 0,
            dropped: 0,
        }
    }

    /// Takes a packet. Returns false if it must be dropped.
    pub(super) fn add(&mut self, packet: Packet, now: Instant) -> bool {
        let is_full =
            self.held.len() >= self.capacity.packets as usize || self.held_bytes >= self.capacity.bytes.into();
        let arrival = (!is_full && self.random.f64() >= self.impairment.loss).then(|| self.send(packet, now)).flatten();
        self.packets += 1;
        let Some(arrival) = arrival else {
            self.dropped += 1;
            return false;
        };
        // TCP takes a packet that overtakes another one for a loss.
        let arrival = self.held.back().map_or(arrival, |(_, previous)| arrival.max(*previous));
        self.delayed += u64::from(arrival > now);
        self.held_bytes += u64::from(packet.bytes);
        self.held.push_back((packet, arrival));
        true
    }

    /// Returns the time at which a packet arrives, or `None` if the buffer is full.
    fn send(&mut self, packet: Packet, now: Instant) -> Option<Instant> {
        let Impairment { delay_ms, jitter_ms, bits_per_second, .. } = self.impairment;
        let mut sent_at = now;
        if let Some(rate) = bits_per_second {
            let time = |bytes: f64| Duration::try_from_secs_f64(8.0 * bytes / rate).ok();
            let start = self.busy_until.map_or(now, |at| at.max(now));
            if start - now > BUFFER_TIME.max(time(MIN_BUFFER_BYTES)?) {
                return None;
            }
            sent_at = *self.busy_until.insert(start + time(packet.bytes.into())?);
        }
        let [shortest, longest] = [delay_ms.saturating_sub(jitter_ms), delay_ms.saturating_add(jitter_ms)];
        Some(
            sent_at
                + Duration::from_micros(
                    self.random.u64(shortest.saturating_mul(1_000)..=longest.saturating_mul(1_000)),
                ),
        )
    }

    /// Removes the packets that have arrived, and returns the last one.
    pub(super) fn take_arrived(&mut self, now: Instant) -> Option<Packet> {
        let count = self.held.partition_point(|(_, arrival)| *arrival <= now);
        self.held
            .drain(..count)
            .map(|(packet, _)| packet)
            .inspect(|packet| self.held_bytes -= u64::from(packet.bytes))
            .last()
    }

    pub(super) fn next_arrival(&self) -> Option<Instant> {
        self.held.front().map(|(_, arrival)| *arrival)
    }

    pub(super) fn last_held(&self) -> Option<Packet> {
        self.held.back().map(|(packet, _)| *packet)
    }

    pub(super) fn figures(&self) -> FaultFigures {
        let [packets, packets_delayed, packets_dropped] = [self.packets, self.delayed, self.dropped].map(Some);
        FaultFigures { packets, packets_delayed, packets_dropped, ..FaultFigures::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends 10,000 packets of 1,000 bytes, and returns the time at which each accepted one was sent and at which it arrives.
    fn send(impairment: Impairment, gap: Duration) -> Vec<(Duration, Duration)> {
        let (mut link, start) = (Link::new(impairment, Capacity::ON_NODE, Rng::with_seed(1)), Instant::now());
        let send = |id| {
            link.take_arrived(start + gap * id);
            let is_held = link.add(Packet { id, bytes: 1_000, is_own: false }, start + gap * id);
            is_held.then(|| (gap * id, link.held.back().unwrap().1 - start))
        };
        let times: Vec<_> = (0..10_000).filter_map(send).collect();
        assert_eq!(link.figures().packets_dropped, Some(10_000 - times.len() as u64));
        times
    }

    #[test]
    fn jitter_stays_within_its_bounds_and_keeps_order() {
        for gap in [Duration::from_micros(100), Duration::from_secs(1)] {
            let times = send(Impairment { delay_ms: 200, jitter_ms: 20, ..Impairment::default() }, gap);
            assert!(times.len() == 10_000 && times.is_sorted_by_key(|(_, arrival)| *arrival));
            assert!(times.iter().all(|(sent, arrival)| (180..=220).contains(&arrival.abs_diff(*sent).as_millis())));
        }
    }

    #[test]
    fn loss_drops_its_share() {
        let arrived = |loss| send(Impairment { loss, ..Impairment::default() }, Duration::from_millis(1)).len();
        assert!((8_900..9_100).contains(&arrived(0.1)));
        assert_eq!([arrived(0.0), arrived(1.0)], [10_000, 0]);
    }

    #[test]
    fn bandwidth_limits_rate_and_waiting_time() {
        let times =
            send(Impairment { bits_per_second: Some(8e6), ..Impairment::default() }, Duration::from_micros(100));
        assert_eq!(times.last().unwrap().1.as_millis(), times.len() as u128);
        assert!(times.iter().all(|(sent, arrival)| arrival.abs_diff(*sent) <= BUFFER_TIME + Duration::from_millis(1)));
    }
}
