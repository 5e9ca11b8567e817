/// A bounded number of series, whose points share a fixed amount of memory.
struct SeriesStore {
    /// The ticks without a sample after which a node no longer counts as a series' leader.
    private static let staleTicks = 30

    private let seriesMax: Int
    private let bytesMax: Int
    private var series: [SeriesKey: Series] = [:]
    /// The part of `bytesMax` that no series has reserved.
    private(set) var freeBytes: Int

    /// With the defaults, the table of series takes less than 12 MiB, and the store 32 MiB.
    init(seriesMax: Int = 24_576, bytesMax: Int = 20 << 20) {
        self.seriesMax = seriesMax
        self.bytesMax = bytesMax
        freeBytes = bytesMax
    }

    var count: Int { series.count }

    /// Adds a sample, unless its series is new and the store is full.
    mutating func record(_ sample: Sample, for key: SeriesKey) {
        if let index = series.index(forKey: key) {
            series.values[index].record(sample, freeBytes: &freeBytes)
        } else if count < seriesMax {
            series[key] = Series(sample)
        }
    }

    /// Returns the recorded points among `points`.
    func part(_ points: Range<Int>, of range: SeriesRange, for key: SeriesKey) -> SeriesPart {
        series[key]?.part(points, of: range) ?? SeriesPart(isIncomplete: count >= seriesMax)
    }

    /// Frees expired points, and the series of deleted consumers.
    ///
    /// A series whose leader has moved stays for a day, unless the store is nearly full.
    /// `isPresent` tells whether a consumer without recent samples still exists on this node.
    mutating func sweep(at tick: Int, isPresent: (SeriesKey) -> Bool = { _ in false }) {
        let isNearlyFull = count > seriesMax - seriesMax / 8 || freeBytes < bytesMax / 8
        let dayTicks = SeriesRange.day.points * SeriesRange.day.ticksPerPoint
        var ended: [SeriesKey] = []
        var index = series.startIndex
        while index != series.endIndex {
            defer { index = series.index(after: index) }
            series.values[index].trim(at: tick, freeBytes: &freeBytes)
            let (key, age) = (series.keys[index], tick - series.values[index].lastTick)
            guard age > Self.staleTicks, !isPresent(key) else { continue }
            let isDeleted = key.owner.flatMap { series[$0] }?.lastTick == tick
            if isDeleted || isNearlyFull || age > dayTicks { ended.append(key) }
        }
        for key in ended { freeBytes += series.removeValue(forKey: key)?.bytes ?? 0 }
    }
}
