import WiberAppProtocol
import WiberBase

/// The form of a time in `X-Amz-Date`, which is the basic format of ISO 8601: `20270104T093000Z`.
enum SignatureTime {
    /// Writes a time without the fraction of its second.
    static func text(of time: Timestamp) -> [UInt8] {
        var long: [UInt8] = []
        time.appendRFC3339(to: &long)
        return long.prefix(19).filter(\.isAlphanumeric) + "Z".utf8
    }

    /// Returns the seconds since 1970; `nil` if the text has another form.
    static func seconds(of text: ArraySlice<UInt8>) -> UInt64? {
        func number(_ offset: Int, _ count: Int, in range: ClosedRange<UInt64>) -> UInt64? {
            text.dropFirst(offset).prefix(count).decimal.flatMap { range.contains($0) ? $0 : nil }
        }
        guard text.count == 16, text.dropFirst(8).first == UInt8(ascii: "T"),
            text.last == UInt8(ascii: "Z"), let year = number(0, 4, in: 1970...9999),
            let month = number(4, 2, in: 1...12), let day = number(6, 2, in: 1...31),
            let hour = number(9, 2, in: 0...23), let minute = number(11, 2, in: 0...59),
            let second = number(13, 2, in: 0...60)
        else { return nil }
        // In years that start in March, the leap day is the last one.
        let years = month <= 2 ? year - 1 : year
        let dayOfYear = (153 * ((month + 9) % 12) + 2) / 5 + day - 1
        let leapDays = years / 4 - years / 100 + years / 400
        let days = 365 * years + leapDays + dayOfYear - 719_468
        return ((days * 24 + hour) * 60 + minute) * 60 + second
    }
}
