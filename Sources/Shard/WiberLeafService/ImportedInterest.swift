import WiberAuth
import WiberBase
import WiberFrontend
import WiberShardContext
import WiberSubject

/// Translates the subscriptions of an importer into the accounts whose streams it imports.
///
/// The pattern of an import is announced to leaf nodes anyway, and brings every message. But a
/// push consumer starts only for a subscription to exactly its delivery subject, so a server
/// beyond a leaf node connection must learn of those too.
struct ImportedInterest: Equatable {
    private let linksOfImporter: [AccountName: [AccountLink]]

    init(_ links: [AccountLink]) {
        linksOfImporter = Dictionary(grouping: links.filter { $0.inverse != nil }, by: \.importer)
    }

    /// Returns the interest in each exporter that can supply a subscription without wildcards.
    func sources(of interest: Interest, _ work: WorkMeter) -> [Interest] {
        guard let links = linksOfImporter[interest.account],
            !interest.subject.starts(with: LeafRules.loopPrefix),
            interest.subject.withUnsafeBytes(Subject.isLiteral)
        else { return [] }
        work.charge(steps: links.count)
        return links.compactMap { link in
            guard let subject = interest.subject.withUnsafeBytes({ link.inverse?.apply(to: $0) }),
                subject.count <= SubjectTransform.lengthMax,
                subject.withUnsafeBytes(link.transform.matches)
            else { return nil }
            let exported = Interest(subject: subject, queue: interest.queue, account: link.source)
            return exported.isPrivate || subject.starts(with: LeafRules.loopPrefix) ? nil : exported
        }
    }
}
