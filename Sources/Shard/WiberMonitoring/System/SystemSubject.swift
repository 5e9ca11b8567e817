import WiberBase
import WiberJetStream

/// The meaning of a subject on which the nodes answer requests about themselves.
struct SystemSubject {
    /// A kind of request, named by the last token of its subject.
    enum Kind: String {
        case statsz = "STATSZ"
        case idz = "IDZ"
        case varz = "VARZ"
        case connz = "CONNZ"
        case subsz = "SUBSZ"
        case routez = "ROUTEZ"
        case gatewayz = "GATEWAYZ"
        case leafz = "LEAFZ"
        case accountz = "ACCOUNTZ"
        case jsz = "JSZ"
        case healthz = "HEALTHZ"
        case raftz = "RAFTZ"
        case profilez = "PROFILEZ"
        case expvarz = "EXPVARZ"
        case ipqueuesz = "IPQUEUESZ"
        case reload = "RELOAD"
        case kick = "KICK"
        case lameDuck = "LDM"
        case accountInfo = "INFO"
        case accountStatistics = "STATZ"
        case accountConnections = "CONNS"
        case user = "USER.INFO"
        case stepDown = "LEADER.STEPDOWN"
        case removeNode = "SERVER.REMOVE"

        /// Whether the request changes something, so that it belongs in the audit log.
        var isChange: Bool { [.reload, .kick, .lameDuck, .stepDown, .removeNode].contains(self) }

        fileprivate var isOnlyForAccounts: Bool {
            [.accountInfo, .accountStatistics, .accountConnections].contains(self)
        }

        fileprivate var isForAccounts: Bool {
            isOnlyForAccounts || [.connz, .subsz, .leafz, .jsz].contains(self)
        }
    }

    private static let prefix = Array("$SYS.REQ.".utf8)
    private static let stepDown = Array("\(Endpoint.apiRoot)META.LEADER.STEPDOWN".utf8)
    private static let removeNode = Array("\(Endpoint.apiRoot)SERVER.REMOVE".utf8)

    let kind: Kind
    /// The ID of the only node that answers; `nil` if all do.
    private(set) var serverID: String?
    /// The only account that the answer may describe; `nil` for no restriction.
    private(set) var scope: AccountName?

    /// The token that stands for an account in a subject.
    ///
    /// A dot would let the exports for one account match another, and no name has a slash.
    static func token(for account: AccountName) -> String {
        String(account.description.map { $0 == "." ? "/" : $0 })
    }

    /// Parses a subject of `account`, and returns `nil` if no node answers it there.
    init?(_ subject: UnsafeRawBufferPointer, in account: AccountName, isSystem: Bool) {
        guard subject.starts(with: Self.prefix) else {
            guard isSystem else { return nil }
            let isStepDown = subject.elementsEqual(Self.stepDown)
            guard isStepDown || subject.elementsEqual(Self.removeNode) else { return nil }
            kind = isStepDown ? .stepDown : .removeNode
            return
        }
        let tokens = subject.dropFirst(Self.prefix.count)
            .split(separator: UInt8(ascii: "."), maxSplits: 3, omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        if tokens == ["USER", "INFO"] {
            kind = .user
            return
        }
        if tokens == ["SERVER", "PING"], isSystem {
            kind = .statsz
            return
        }
        guard tokens.count == 3, let kind = Kind(rawValue: tokens[2]) else { return nil }
        self.kind = kind
        switch (tokens[0], tokens[1]) {
        case ("SERVER", "PING") where kind == .connz,
            ("ACCOUNT", "PING") where kind == .accountStatistics:
            scope = isSystem ? nil : account
        case ("ACCOUNT", "PING") where kind == .connz: scope = account
        case ("SERVER", "PING") where isSystem && !kind.isOnlyForAccounts && !kind.isChange: break
        case ("SERVER", let id) where isSystem && !kind.isOnlyForAccounts: serverID = id
        case ("ACCOUNT", let token) where isSystem && kind.isForAccounts:
            guard let name = AccountName(String(token.map { $0 == "/" ? "." : $0 })) else {
                return nil
            }
            scope = name
        case _: return nil
        }
    }
}
