import WiberBase

/// The most entries of a list in a JWT, whose contents a tenant chooses.
///
/// The event loop reads these lists for each message, for each login or after each change.
struct ClaimLimit {
    static let rules = ClaimLimit(8_192, "permission rules")
    static let conditions = ClaimLimit(1_024, "networks or times of day")
    static let tags = ClaimLimit(1_024, "tags")
    static let sharing = ClaimLimit(4_096, "imports or exports")
    static let mappings = ClaimLimit(4_096, "mapping destinations")
    static let keys = ClaimLimit(4_096, "signing keys or callout entries")

    private let countMax: Int
    private let name: String

    private init(_ countMax: Int, _ name: String) { (self.countMax, self.name) = (countMax, name) }

    /// Refuses a list with too many entries, or with a text that is longer than any subject.
    func check(_ texts: [String]?) throws(TokenProblem) {
        guard texts?.count ?? 0 <= countMax else {
            throw TokenProblem("the JWT has more than \(countMax) \(name)")
        }
        guard texts?.allSatisfy({ $0.utf8.count <= NATSPublish.subjectMax }) != false else {
            throw TokenProblem("one of the JWT's \(name) exceeds \(NATSPublish.subjectMax) bytes")
        }
    }
}
