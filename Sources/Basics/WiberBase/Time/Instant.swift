/// A reading of the monotonic clock, in nanoseconds since an arbitrary start.
public struct Instant: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// Nanoseconds since the clock's start.
    public var nanoseconds: UInt64

    /// Creates an instant.
    public init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }

    /// The clock's start.
    public static let zero = Instant(nanoseconds: 0)
    /// An instant after all others, for a deadline that never expires.
    public static let distantFuture = Instant(nanoseconds: .max)

    /// Milliseconds with the unit, as traces print it.
    public var description: String { "\(nanoseconds / 1_000_000) ms" }

    /// Orders by time.
    public static func < (left: Self, right: Self) -> Bool {
        left.nanoseconds < right.nanoseconds
    }

    /// Returns the instant `span` later, saturating at ``distantFuture``.
    public static func + (moment: Self, span: Span) -> Self {
        let (sum, overflow) = moment.nanoseconds.addingReportingOverflow(span.nanoseconds)
        return Instant(nanoseconds: overflow ? .max : sum)
    }

    /// Returns the time elapsed since `earlier`, or zero if `earlier` is later.
    public func since(_ earlier: Self) -> Span {
        Span(nanoseconds: nanoseconds > earlier.nanoseconds ? nanoseconds - earlier.nanoseconds : 0)
    }

    /// A duration in nanoseconds, which unlike `Duration` fits into one machine word.
    public struct Span: Hashable, Comparable, Sendable {
        /// The length, in nanoseconds.
        public var nanoseconds: UInt64
        /// Creates a duration.
        public init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }
        /// Returns a duration of `count` milliseconds, saturating on overflow.
        public static func milliseconds(_ count: UInt64) -> Span {
            let (product, overflow) = count.multipliedReportingOverflow(by: 1_000_000)
            return Span(nanoseconds: overflow ? .max : product)
        }
        /// Returns a duration of `count` seconds, saturating on overflow.
        public static func seconds(_ count: UInt64) -> Span {
            let (product, overflow) = count.multipliedReportingOverflow(by: 1_000_000_000)
            return Span(nanoseconds: overflow ? .max : product)
        }
        /// Returns the duration multiplied by `count`, saturating on overflow.
        public func scaled(by count: UInt64) -> Span {
            let (product, overflow) = nanoseconds.multipliedReportingOverflow(by: count)
            return Span(nanoseconds: overflow ? .max : product)
        }
        /// Orders by length.
        public static func < (left: Self, right: Self) -> Bool {
            left.nanoseconds < right.nanoseconds
        }
    }
}
