public import WiberBase
public import WiberSubject

/// An import that an export permits: the only way by which a message leaves its account.
public struct AccountLink: Equatable, Sendable {
    /// The account that has the import.
    public let importer: AccountName
    /// The import, as it was configured.
    public let rule: Import
    /// The export that permits it.
    public let export: Export
    /// The pattern of the subjects in the importer.
    public let localPattern: [UInt8]
    /// Maps a subject of the ``source`` to the subject in the ``destination``.
    public let transform: SubjectTransform
    /// The reverse of a stream's ``transform``; `nil` for a service, or if tokens are dropped.
    public let inverse: SubjectTransform?
    /// The reverse of a service's ``transform``.
    private let requestInverse: SubjectTransform?

    /// The account in which the link receives messages.
    public var source: AccountName { rule.kind == .service ? importer : rule.account }

    /// The account in which the link publishes them.
    public var destination: AccountName { rule.kind == .service ? rule.account : importer }

    /// Creates a link, or returns `nil` if the local subject does not fit the imported one.
    public init?(_ rule: Import, by importer: AccountName, through export: Export) {
        var (remote, local) = (
            Self.tokens(rule.subject), Self.tokens(rule.localSubject ?? rule.subject)
        )
        let wildcards = remote.indices.filter { remote[$0] == "*" }
        var (template, used) = (local, Set<Int>())
        for index in local.indices {
            guard let number = local[index] == "*" ? used.count + 1 : Self.reference(local[index])
            else { continue }
            guard used.insert(number).inserted else { return nil }
            (local[index], template[index]) = ("*", "$\(number)")
            if wildcards.indices.contains(number - 1) {
                remote[wildcards[number - 1]] = "$\(used.count)"
            }
        }
        let outward = TopicConfiguration.Transform(
            source: Self.joined(local),
            destination: Self.joined(remote)
        )
        let inward = TopicConfiguration.Transform(
            source: rule.subject,
            destination: Self.joined(template)
        )
        let mapping = rule.kind == .service ? outward : inward
        guard !mapping.source.isEmpty, !mapping.destination.isEmpty,
            let transform = try? SubjectTransform(mapping)
        else { return nil }
        // A token of the imported subject must not act as a mapping function.
        guard transform.results == (rule.kind == .service ? rule.subject : Self.joined(local)).utf8
        else { return nil }
        (self.importer, self.rule, self.export) = (importer, rule, export)
        (localPattern, self.transform) = (Self.joined(local).utf8, transform)
        inverse = rule.kind == .stream ? try? SubjectTransform(outward) : nil
        requestInverse = rule.kind == .service ? try? SubjectTransform(inward) : nil
    }

    /// Whether a service's request, with its subject in the exporter, stays within the import.
    ///
    /// The JetStream API reads the end of a subject as a filter. There, a `>` that has matched a `*`
    /// of the import would select more than was exported.
    public func covers(request subject: UnsafeRawBufferPointer) -> Bool {
        !subject.starts(with: "$JS.".utf8)
            || rule.subject.utf8.withUnsafeBytes { Subject.covers($0, subject) }
    }

    /// Returns the subject on which the importer reaches a subject of a service, if it does.
    public func localSubject(ofRequest subject: [UInt8]) -> [UInt8]? {
        subject.withUnsafeBytes { requestInverse?.apply(to: $0) }
    }

    /// Compares the settings from which the links were made.
    public static func == (one: Self, other: Self) -> Bool {
        one.importer == other.importer && one.rule == other.rule && one.export == other.export
    }

    /// The number in `$n` or `{{wildcard(n)}}`; `nil` for any other token.
    private static func reference(_ token: ByteString) -> Int? {
        let text = token.text.lowercased().utf8.filter { $0 != UInt8(ascii: " ") }
        let isCall =
            text.starts(with: "{{wildcard(".utf8) && text.suffix(3).elementsEqual(")}}".utf8)
        guard isCall || text.first == UInt8(ascii: "$") else { return nil }
        let digits = isCall ? text.dropFirst(11).dropLast(3) : text.dropFirst()
        return UInt16(String(decoding: digits, as: UTF8.self)).map(Int.init)
    }

    private static func tokens(_ subject: ByteString) -> [ByteString] {
        subject.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).map {
            ByteString(bytes: $0)
        }
    }

    private static func joined(_ tokens: [ByteString]) -> ByteString {
        ByteString(bytes: tokens.map(\.utf8).joined(separator: [UInt8(ascii: ".")]))
    }
}
