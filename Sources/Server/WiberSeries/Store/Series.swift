import WiberBase

/// The recent values of one subject, in all resolutions.
///
/// Samples that change nothing only extend the current run, which enters the tiers when it ends.
struct Series {
    /// A longer time between two samples leaves a gap, because the node may have been frozen.
    private static let ticksBetweenMax = 2

    private var counters: [UInt64]
    private var epoch: UInt64
    private var sampledAt: Instant
    /// The ticks that have the values ``row``, which end at the last sample.
    private var run: Range<Int>
    /// The rates per second, and then the gauges.
    private var row: [Double] = []
    /// One tier for each range, or none before the first change.
    private var tiers: [Tier] = []

    /// Starts a series, whose first point needs a second sample.
    init(_ sample: Sample) {
        (counters, epoch, sampledAt) = (sample.counters, sample.epoch, sample.now)
        run = sample.tick..<sample.tick
    }

    var lastTick: Int { run.upperBound }
    var bytes: Int { tiers.reduce(0) { $0 + $1.bytes } }

    mutating func record(_ sample: Sample, freeBytes: inout Int) {
        guard sample.tick > lastTick, sample.now > sampledAt else { return }
        defer { (counters, epoch, sampledAt) = (sample.counters, sample.epoch, sample.now) }
        guard sample.epoch == epoch, sample.tick - lastTick <= Self.ticksBetweenMax,
            zip(sample.counters, counters).allSatisfy({ $0 >= $1 })
        else { return interrupt(at: sample.tick, freeBytes: &freeBytes) }
        let seconds = Double(sample.now.since(sampledAt).nanoseconds) / 1e9
        var new: [Double] = []
        new.reserveCapacity(counters.count + sample.gauges.count)
        for (count, old) in zip(sample.counters, counters) {
            new.append(Double(count - old) / seconds)
        }
        for gauge in sample.gauges { new.append(Double(gauge)) }
        if new != row {
            interrupt(at: lastTick, freeBytes: &freeBytes)
            row = new
        }
        run = run.lowerBound..<sample.tick
    }

    mutating func trim(at tick: Int, freeBytes: inout Int) {
        for index in tiers.indices {
            tiers[index].trim(at: tick, width: row.count, freeBytes: &freeBytes)
        }
    }

    /// Returns the recorded points among `points`.
    func part(_ points: Range<Int>, of range: SeriesRange) -> SeriesPart {
        var tier = zip(SeriesRange.allCases, tiers).first { $0.0 == range }?.1 ?? Tier(range)
        var unlimited = Int.max
        tier.add(run, row, rateCount: counters.count, freeBytes: &unlimited)
        return tier.part(points, width: row.count)
    }

    /// Moves the current run into the tiers, and starts an empty one at `tick`.
    private mutating func interrupt(at tick: Int, freeBytes: inout Int) {
        defer { run = tick..<tick }
        guard !run.isEmpty else { return }
        if tiers.isEmpty { tiers = SeriesRange.allCases.map(Tier.init) }
        for index in tiers.indices {
            tiers[index].add(run, row, rateCount: counters.count, freeBytes: &freeBytes)
        }
    }
}
