import Synchronization
import WiberBase
package import WiberNIO
import WiberNode

/// Samples a node's traffic, and the topics and consumers that it leads
/// (docs/design/monitoring.md#samples).
package final class SeriesRecorder: Sendable {
    private static let ticksPerSweep = 30

    private struct State {
        /// `nil` before the first sample.
        var clock: SeriesClock?
        /// The node's own series, which topics and consumers must not displace.
        var own = SeriesStore(seriesMax: 1, bytesMax: 1 << 19)
        var led = SeriesStore()
    }

    private let state = Mutex(State())

    /// Creates a recorder without samples.
    package init() {}

    /// Samples at every tick until the task is cancelled, which must precede the host's closing.
    package func run(on host: ShardHost) async {
        var nextSweep = 0
        while let pause = try? await sample(host, nextSweep: &nextSweep) {
            guard (try? await Task.sleep(for: .nanoseconds(pause))) != nil else { return }
        }
    }

    /// Returns the points of a window that this node has recorded.
    package func part(_ key: SeriesKey, _ window: SeriesWindow) -> SeriesPart {
        state.withLock { state in
            guard let clock = state.clock else { return SeriesPart() }
            let store = key == .node ? state.own : state.led
            var part = store.part(clock.points(of: window), of: window.range, for: key)
            part.since = clock.startMilliseconds
            return part
        }
    }

    /// Samples everything once, and returns the nanoseconds until the next tick.
    private func sample(_ host: ShardHost, nextSweep: inout Int) async throws -> Int {
        let (load, first) = try await host.inspect {
            (LoadReader($0).nodeLoad(), LoadReader($0).leaderLoads(from: .start))
        }
        let clock = record(load)
        let tick = clock.tick(at: load.now)
        var slice = first
        var searching = Set(record(slice, at: tick))
        while let next = slice.next {
            try Task.checkCancellation()
            slice = try await host.inspect { LoadReader($0).leaderLoads(from: next) }
            searching.formUnion(record(slice, at: tick))
        }
        if tick >= nextSweep {
            nextSweep = tick + Self.ticksPerSweep
            state.withLock { $0.led.sweep(at: tick, isPresent: searching.contains) }
        }
        return clock.pause(at: slice.now, after: tick)
    }

    private func record(_ load: NodeLoad) -> SeriesClock {
        state.withLock { state in
            var clock = state.clock ?? SeriesClock(now: load.now, time: load.time)
            clock.update(now: load.now, time: load.time)
            state.clock = clock
            let counters = load.traffic + load.latencies.joined()
            let sample = Sample(tick: clock.tick(at: load.now), now: load.now, counters: counters)
            state.own.record(sample, for: .node)
            return clock
        }
    }

    /// Records a slice, and returns the consumers that do not know their pending messages yet.
    private func record(_ slice: LoadSlice, at tick: Int) -> [SeriesKey] {
        state.withLock { state in
            var searching: [SeriesKey] = []
            for load in slice.loads {
                let key =
                    load.consumer.map {
                        SeriesKey(topic: load.group, consumer: $0.name, created: $0.created)
                    } ?? SeriesKey(topic: load.group)
                guard let levels = load.levels else {
                    searching.append(key)
                    continue
                }
                var sample = Sample(
                    tick: tick,
                    now: slice.now,
                    epoch: load.epoch,
                    counters: load.counts,
                    gauges: [levels.0, levels.1]
                )
                state.led.record(sample, for: key)
                guard let jobs = load.jobs else { continue }
                (sample.counters, sample.gauges) = (jobs.counts, jobs.levels)
                state.led.record(sample, for: SeriesKey(queue: load.group))
            }
            return searching
        }
    }
}
