import WiberAuth
import WiberBase
import WiberNATSProtocol

/// The checks of operator mode and of auth callouts that both syntaxes share.
extension AccessPolicy {
    /// Creates the policy of operator mode, whose accounts the host adds from their JWTs.
    init(_ settings: OperatorSettings) {
        self.init(users: [])
        tokens.operatorMode = settings
    }

    /// The reason why an auth callout does not fit the users and accounts; `nil` if it does.
    func problem(with callout: CalloutSettings) -> String? {
        guard NKeyText.accountKey.decode(callout.issuer) != nil else {
            return "`auth_callout.issuer` must be an account's public key, which starts with A."
        }
        guard callout.encryptionKey.map({ NKeyText.curveKey.decode($0) != nil }) != false else {
            return "`auth_callout.xkey` must be a public curve key, which starts with X."
        }
        let names = callout.allowedAccounts.map { AccountName($0) } + [callout.account]
        guard names.allSatisfy({ $0.flatMap { accounts[$0] } != nil }) else {
            return "`auth_callout` names an account that does not exist. Add it to `accounts`."
        }
        var service = callout
        service.allowedAccounts = []
        guard ClientPort.allCases.contains(where: { on($0).users.contains(where: service.exempts) })
        else {
            return "`auth_callout.auth_users` must name the user with which the service logs in."
        }
        return nil
    }
}

extension AccountName {
    /// The end of the error message for a text that ``init(publicKey:)`` refuses.
    static let keySyntax = "expected an account's public key, which starts with A"

    /// Returns `nil` unless the text is an account's public key.
    init?(publicKey: String) {
        guard NKeyText.accountKey.decode(publicKey) != nil else { return nil }
        self.init(publicKey)
    }
}
