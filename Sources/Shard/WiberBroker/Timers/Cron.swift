/// A cron expression with six fields: second, minute, hour, day, month and weekday (NATS ADR-51).
struct Cron: Equatable {
    /// The permitted values of each field, as bits.
    private var fields: [UInt64] = []
    /// Whether both the day and the weekday are restricted, so that either suffices.
    private let needsOneDay: Bool

    private static let ranges = [0...59, 0...59, 0...23, 1...31, 1...12, 0...6]
    private static let months = words("jan feb mar apr may jun jul aug sep oct nov dec")
    private static let weekdays = words("sun mon tue wed thu fri sat")
    private static let wildcards = words("* ? */1 ?/1")
    private static let (hour, day) = (3_600, 86_400)
    /// The time after which the search gives up; a leap day can be eight years away.
    private static let searchedSeconds = 9 * 366 * day

    /// Parses lists, ranges, steps and three-letter names.
    ///
    /// With a `lastWeekday` of 7, that number means Sunday too, as in a crontab.
    init?(_ text: some Collection<UInt8>, lastWeekday: Int = 6) {
        let parts = text.split(separator: 32).map { Array($0) }
        guard parts.count == Self.ranges.count else { return nil }
        needsOneDay = [parts[3], parts[5]].allSatisfy { field in
            !field.split(separator: UInt8(ascii: ",")).contains {
                Self.isWildcard($0)
            }
        }
        for (index, part) in parts.enumerated() {
            var bits: UInt64 = 0
            let range = index == 5 ? 0...lastWeekday : Self.ranges[index]
            for item in part.split(separator: UInt8(ascii: ",")) {
                guard let values = Self.values(of: item, field: index, in: range) else {
                    return nil
                }
                for value in values { bits |= 1 << UInt64(index == 5 ? value % 7 : value) }
            }
            guard bits != 0 else { return nil }
            fields.append(bits)
        }
    }

    private static func isWildcard(_ text: ArraySlice<UInt8>) -> Bool {
        wildcards.contains { $0.elementsEqual(text) }
    }

    private static func words(_ text: String) -> [[UInt8]] {
        text.utf8.split(separator: 32).map { Array($0) }
    }

    private static func values(
        of item: ArraySlice<UInt8>,
        field: Int,
        in range: ClosedRange<Int>
    ) -> StrideThrough<Int>? {
        func split(_ text: ArraySlice<UInt8>, at mark: Unicode.Scalar) -> [ArraySlice<UInt8>] {
            text.split(separator: UInt8(ascii: mark), omittingEmptySubsequences: false)
        }
        func number(_ text: ArraySlice<UInt8>) -> Int? {
            let names = field == 4 ? months : field == 5 ? weekdays : []
            return Int(String(decoding: text, as: UTF8.self))
                ?? names.firstIndex { $0.elementsEqual(text) { $0 == $1 | 0x20 } }
                .map { $0 + range.lowerBound }
        }
        let parts = split(item, at: "/")
        let ends = split(parts[0], at: "-")
        let isAll = isWildcard(parts[0])
        guard parts.count <= 2, ends.count <= 2,
            let step = parts.count == 2 ? Int(String(decoding: parts[1], as: UTF8.self)) : 1,
            let first = isAll ? range.lowerBound : number(ends[0])
        else { return nil }
        let isOpen = isAll || parts.count == 2
        guard let last = ends.count == 2 ? number(ends[1]) : isOpen ? range.upperBound : first,
            step > 0, range.contains(first), range.contains(last), first <= last
        else { return nil }
        return stride(from: first, through: last, by: min(step, 64))
    }

    /// Returns the first matching Unix time after `time`, in seconds, or `nil` if there is none.
    ///
    /// `offset` returns the seconds by which local time is ahead of UTC. A local time that daylight
    /// saving skips does not match, and one that it repeats matches twice.
    ///
    /// `offset` may be slow, so the search jumps to each field's next value.
    func next(after time: Int, offset: (Int) -> Int) -> Int? {
        var candidate = time + 1
        while candidate - time < Self.searchedSeconds {
            let local = max(0, candidate + offset(candidate))
            let (days, second) = local.quotientAndRemainder(dividingBy: Self.day)
            let (hour, minute) = (second / Self.hour, second / 60 % 60)
            let toNextHour = Self.hour - second % Self.hour
            guard let day = firstDay(from: days) else { return nil }
            if day > days || !has(2, hour) {
                let hours = day > days ? 24 * (day - days) : firstValue(2, from: hour) ?? 24
                // The jump ends early, because a change of the offset can move its target.
                candidate += max(toNextHour, (hours - 2) * Self.hour - second)
            } else if !has(1, minute) {
                candidate += 60 * (firstValue(1, from: minute) ?? 60) - second % Self.hour
            } else if !has(0, second % 60) {
                candidate += (firstValue(0, from: second % 60) ?? 60) - second % 60
            } else {
                return candidate
            }
        }
        return nil
    }

    /// Returns the first matching day from `start` on, in days since 1970.
    private func firstDay(from start: Int) -> Int? {
        var days = start
        while days - start <= Self.searchedSeconds / Self.day {
            let (month, dayOfMonth) = Self.date(of: days)
            let (isDay, isWeekday) = (has(3, dayOfMonth), has(5, (days + 4) % 7))
            if has(4, month), needsOneDay ? isDay || isWeekday : isDay && isWeekday { return days }
            days += has(4, month) ? 1 : max(1, 29 - dayOfMonth)
        }
        return nil
    }

    private func firstValue(_ field: Int, from value: Int) -> Int? {
        let later = fields[field] >> UInt64(value)
        return later == 0 ? nil : value + later.trailingZeroBitCount
    }

    private func has(_ field: Int, _ value: Int) -> Bool { fields[field] >> UInt64(value) & 1 != 0 }

    /// Returns the Gregorian date of a day since 1970, counting years from March on.
    private static func date(of days: Int) -> (month: Int, day: Int) {
        let ofEra = (days + 719_468) % 146_097
        let year = (ofEra - ofEra / 1_460 + ofEra / 36_524 - ofEra / 146_096) / 365
        let ofYear = ofEra - (365 * year + year / 4 - year / 100)
        let month = (5 * ofYear + 2) / 153
        return ((month + 2) % 12 + 1, ofYear - (153 * month + 2) / 5 + 1)
    }
}
