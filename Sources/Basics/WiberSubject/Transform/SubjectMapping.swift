import WiberBase

/// A checked rule from the configuration, which changes the subject of a client's publish.
///
/// 1. Each message goes to one destination, which is drawn by weight.
///
/// 2. If the weights add up to less than 100, the remaining messages keep their subject. If the
/// source is itself a destination, they are dropped instead.
///
/// 3. Destinations that name a cluster apply only there, and replace those that name none.
public struct SubjectMapping: Equatable, Sendable {
    /// One destination, as the configuration states it.
    public struct Destination: Equatable, Sendable {
        /// The new subject, in the syntax of ``SubjectTransform``.
        public var subject: String
        /// The share of the messages, in percent.
        public var weight: Int
        /// The only cluster in which the destination applies; `nil` for all.
        public var cluster: String?

        /// Creates a destination without validating it.
        public init(_ subject: String, weight: Int = 100, cluster: String? = nil) {
            self.subject = subject
            self.weight = weight
            self.cluster = cluster
        }
    }

    /// The reason why a rule is invalid.
    public struct Invalid: Error, CustomStringConvertible {
        /// The cause, as the end of a sentence without a period.
        public let description: String
    }

    /// The outcome for a message.
    public enum Outcome: Equatable, Sendable {
        /// The message keeps its subject.
        case unchanged
        /// The message gets this subject.
        case changed([UInt8])
        /// The message is discarded, as the weights demand or because its subject became too long.
        case dropped
    }

    private struct Choice: Sendable {
        let destination: Destination
        let transform: SubjectTransform
    }

    /// The sum of weights that covers all messages.
    private static let fullWeight = 100

    private let source: SubjectTransform
    private var choices: [Choice] = []
    private let dropsRest: Bool

    /// The pattern of the subjects to which the mapping applies.
    public var sourcePattern: [UInt8] { source.source }

    /// Checks a rule.
    public init(_ pattern: String, to destinations: [Destination]) throws(Invalid) {
        source = try Self.transform(pattern, to: nil)
        dropsRest = destinations.contains { $0.subject == pattern }
        var subjects: Set<ByteString> = []
        var totals: [ByteString?: Int] = [:]
        for destination in destinations {
            guard subjects.insert(ByteString(destination.subject)).inserted else {
                throw Invalid(description: "a destination may appear only once")
            }
            let cluster = destination.cluster.map { ByteString($0) }
            let left = Self.fullWeight - totals[cluster, default: 0]
            guard (0...left).contains(destination.weight) else {
                throw Invalid(description: "the weights must add up to at most 100")
            }
            totals[cluster, default: 0] += destination.weight
            let transform = try Self.transform(pattern, to: destination.subject)
            choices.append(Choice(destination: destination, transform: transform))
        }
    }

    /// Compares the rules as the configuration states them.
    public static func == (one: Self, other: Self) -> Bool {
        one.source.source == other.source.source
            && one.choices.map(\.destination) == other.choices.map(\.destination)
    }

    /// The rule with only the destinations that apply in a cluster, and can be drawn.
    public func resolved(for cluster: String) -> SubjectMapping {
        let scope = choices.contains { $0.destination.cluster == cluster } ? cluster : nil
        var rule = self
        rule.choices.removeAll { $0.destination.cluster != scope || $0.destination.weight == 0 }
        return rule
    }

    /// Whether the rule applies to a subject.
    public func matches(_ subject: UnsafeRawBufferPointer) -> Bool { source.matches(subject) }

    /// Maps a subject that matches a resolved rule; `draw` returns a number below its argument.
    public func apply(to subject: UnsafeRawBufferPointer, draw: (UInt32) -> UInt32) -> Outcome {
        let isCertain = choices.first?.destination.weight == Self.fullWeight
        return outcome(of: subject, lot: isCertain ? 0 : Int(draw(UInt32(Self.fullWeight))), draw)
    }

    /// The outcomes of a resolved rule, with the lowest and the highest value of `{{random(n)}}`.
    public func outcomes(of subject: UnsafeRawBufferPointer) -> [Outcome] {
        var lots = [0]
        for choice in choices { lots.append(lots[lots.count - 1] + choice.destination.weight) }
        return lots.filter { $0 < Self.fullWeight }.flatMap { lot in
            [outcome(of: subject, lot: lot) { _ in 0 }, outcome(of: subject, lot: lot) { $0 - 1 }]
        }
    }

    private func outcome(
        of subject: UnsafeRawBufferPointer,
        lot: Int,
        _ draw: (UInt32) -> UInt32
    ) -> Outcome {
        var end = 0
        for choice in choices {
            end += choice.destination.weight
            guard lot < end else { continue }
            guard let result = choice.transform.apply(to: subject, draw: draw),
                result.count <= SubjectTransform.lengthMax
            else { return .dropped }
            return .changed(result)
        }
        return dropsRest ? .dropped : .unchanged
    }

    private static func transform(
        _ source: String,
        to destination: String?
    ) throws(Invalid) -> SubjectTransform {
        guard !source.isEmpty, destination != "" else {
            throw Invalid(description: "a source or a destination is empty")
        }
        let rule = TopicConfiguration.Transform(
            source: ByteString(source),
            destination: ByteString(destination ?? "")
        )
        do {
            return try SubjectTransform(rule, allowsRandom: true)
        } catch {
            switch error {
            case .source: throw Invalid(description: "the source is not a subject or a pattern")
            case .destination("invalid subject"):
                throw Invalid(
                    description: "a destination must be a subject without `*`, and must end with"
                        + " `>` exactly if the source does"
                )
            case .destination(let reason): throw Invalid(description: reason)
            }
        }
    }
}
