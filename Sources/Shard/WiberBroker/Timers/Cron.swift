/// A cron expression with six fields: second, minute, hour, day, month and weekday (NATS ADR-51).
struct Cron: Equatable {
    /// The syntax of an expression.
    enum Dialect {
        /// Lists, ranges, steps and three-letter names, as nats-server accepts them.
        case nats
        /// Also 7 for Sunday, `sat-sun`, the day `L`, and the weekdays `5L` and `1#1`.
        case extended
    }

    /// The reason why an expression is invalid.
    enum Problem: Error, Equatable {
        case fieldCount(Int)
        /// An item of the field at a position, where 0 is the second.
        case item(String, field: Int)
    }

    /// The permitted values of each field, as bits.
    ///
    /// Bit 0 of the day is the last day of a month. Each byte of the weekday has seven weekdays:
    /// byte 0 those of all weeks, bytes 1 to 5 the first to fifth of a month, and byte 6 the last.
    private var fields: [UInt64] = []
    /// Whether both the day and the weekday are restricted, so that either suffices.
    private let needsOneDay: Bool

    private static let ranges = [0...59, 0...59, 0...23, 1...31, 1...12, 0...6]
    private static let months = words("jan feb mar apr may jun jul aug sep oct nov dec")
    private static let weekdays = words("sun mon tue wed thu fri sat")
    private static let wildcards = words("* ? */1 ?/1")
    private static let (hour, day) = (3_600, 86_400)
    private static let lastWeek = 6

    /// Parses an expression.
    init(_ text: some Collection<UInt8>, _ dialect: Dialect = .nats) throws(Problem) {
        let parts = text.split(separator: 32).map { Array($0) }
        guard parts.count == Self.ranges.count else { throw .fieldCount(parts.count) }
        needsOneDay = [parts[3], parts[5]].allSatisfy { field in
            !field.split(separator: UInt8(ascii: ",")).contains {
                Self.isWildcard($0)
            }
        }
        for (index, part) in parts.enumerated() {
            var bits: UInt64 = 0
            let items = part.split(separator: UInt8(ascii: ","))
            for item in items.isEmpty ? [part[...]] : items {
                let special = dialect == .extended ? Self.dayInMonth(item, field: index) : nil
                guard let more = special ?? Self.values(of: item, field: index, dialect) else {
                    throw .item(String(decoding: item, as: UTF8.self), field: index)
                }
                bits |= more
            }
            fields.append(bits)
        }
    }

    /// Whether each hour of a day matches.
    var hasAllHours: Bool { fields[2].nonzeroBitCount == 24 }

    /// The time after which a search gives up.
    ///
    /// A leap day can be 8 years away, and a fifth Monday in February 40 years.
    private var searchedSeconds: Int { (fields[5] >> 40 & 0xff == 0 ? 9 : 41) * 366 * Self.day }

    private static func isWildcard(_ text: ArraySlice<UInt8>) -> Bool {
        wildcards.contains { $0.elementsEqual(text) }
    }

    private static func words(_ text: String) -> [[UInt8]] {
        text.utf8.split(separator: 32).map { Array($0) }
    }

    private static func split(
        _ text: ArraySlice<UInt8>,
        at mark: Unicode.Scalar
    ) -> [ArraySlice<UInt8>] {
        text.split(separator: UInt8(ascii: mark), omittingEmptySubsequences: false)
    }

    private static func number(_ text: ArraySlice<UInt8>, field: Int) -> Int? {
        let names = field == 4 ? months : field == 5 ? weekdays : []
        return Int(String(decoding: text, as: UTF8.self))
            ?? names.firstIndex { $0.elementsEqual(text) { $0 == $1 | 0x20 } }
            .map { $0 + ranges[field].lowerBound }
    }

    /// Returns the bit of `L`, `5L` or `1#1`, or `nil` for any other item.
    private static func dayInMonth(_ item: ArraySlice<UInt8>, field: Int) -> UInt64? {
        let isLast = item.last.map { $0 | 0x20 } == UInt8(ascii: "l")
        guard field == 5 else { return field == 3 && isLast && item.count == 1 ? 1 : nil }
        let parts = split(item, at: "#")
        let ordinal = parts.count == 2 ? number(parts[1], field: 0) : nil
        guard let week = isLast ? lastWeek : ordinal, isLast || (1...5).contains(week),
            let weekday = number(isLast ? item.dropLast() : parts[0], field: field),
            (0...7).contains(weekday)
        else { return nil }
        return 1 << UInt64(8 * week + weekday % 7)
    }

    /// Returns the bits of a value, a range or a step.
    private static func values(
        of item: ArraySlice<UInt8>,
        field: Int,
        _ dialect: Dialect
    ) -> UInt64? {
        let wraps = field == 5 && dialect == .extended
        let range = wraps ? 0...7 : ranges[field]
        let parts = split(item, at: "/")
        let ends = split(parts[0], at: "-")
        let isAll = isWildcard(parts[0])
        guard parts.count <= 2, ends.count <= 2,
            let step = parts.count == 2 ? Int(String(decoding: parts[1], as: UTF8.self)) : 1,
            let first = isAll ? range.lowerBound : number(ends[0], field: field)
        else { return nil }
        let implied = isAll || parts.count == 2 ? range.upperBound : first
        guard let last = ends.count == 2 ? number(ends[1], field: field) : implied,
            step > 0, range.contains(first), range.contains(last), first <= last || wraps
        else { return nil }
        return stride(from: first, through: last < first ? last + 7 : last, by: min(step, 64))
            .reduce(0) { $0 | 1 << UInt64(wraps ? $1 % 7 : $1) }
    }

    /// Returns the first matching Unix time after `time`, in seconds, or `nil` if there is none.
    ///
    /// `offset` returns the seconds by which local time is ahead of UTC. A local time that daylight
    /// saving skips does not match, and one that it repeats matches twice.
    ///
    /// `offset` may be slow, so the search jumps to each field's next value.
    func next(after time: Int, offset: (Int) -> Int) -> Int? {
        var candidate = time + 1
        while candidate - time < searchedSeconds {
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
        let end = start + searchedSeconds / Self.day
        while days <= end {
            let (month, dayOfMonth) = Self.date(of: days)
            if has(4, month), matches(days, dayOfMonth: dayOfMonth) { return days }
            days += has(4, month) ? 1 : max(1, 29 - dayOfMonth)
        }
        return nil
    }

    private func matches(_ days: Int, dayOfMonth: Int) -> Bool {
        let weekday = (days + 4) % 7
        let isDay = has(3, dayOfMonth) || has(3, 0) && Self.date(of: days + 1).day == 1
        let isWeekday =
            has(5, weekday) || has(5, 8 * ((dayOfMonth + 6) / 7) + weekday)
            || has(5, 8 * Self.lastWeek + weekday) && Self.date(of: days + 7).day <= 7
        return needsOneDay ? isDay || isWeekday : isDay && isWeekday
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
