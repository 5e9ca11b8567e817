import WiberAuth
import WiberBase
import WiberSQS

/// The users in the configuration of the scenario `sqs`.
enum SQSUsers: String, CaseIterable {
    /// A user with all permissions.
    case app
    /// A user who may only send messages.
    case sender
    /// A user who may use none of the queues.
    case outsider

    static let hashes = Hashes(imitatedBy: World.digester)
    static let rootKeys = RootKeys([Array("root key".utf8)], hmac: hashes.hmac)

    /// The guest may do everything, so a forged request that passes as the guest has an effect.
    static var policy: AccessPolicy {
        let guest = User(name: "guest", proof: .none, role: .operator)
        var policy = AccessPolicy(users: allCases.map(\.user) + [guest], anonymousUser: "guest")
        policy.rootKeys = rootKeys
        return policy
    }

    var signer: RequestSigner { RequestSigner(keyID: keyID, secret: secret, Self.hashes) }

    private var keyID: String { rawValue.uppercased() }
    private var secret: String { "\(rawValue)-secret" }

    private var user: User {
        let subjects: [String]? =
            switch self {
            case .app: nil
            case .sender: PlannedSQSQueue.allCases.map { "\($0.rawValue).>" }
            case .outsider: ["elsewhere.>"]
            }
        let permissions = subjects.map {
            Permissions(publish: SubjectRules(allow: $0.compactMap { SubjectRule($0) }))
        }
        var user = User(name: rawValue, proof: .password(Secret(secret)), permissions: permissions)
        user.accessKey = .configured(id: ByteString(keyID), secret: Secret(secret))
        return user
    }
}
