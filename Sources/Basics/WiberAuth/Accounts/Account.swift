public import WiberBase
public import WiberSubject

/// The settings of an account, from the configuration file or from its JWT
/// (docs/design/accounts.md#accounts-in-names).
public struct Account: Equatable, Sendable {
    /// The name that identifies the account.
    public let name: AccountName
    /// The limits on the account's clients.
    public var limits = AccountLimits()
    /// The limits on the account's topics; `nil` if the account cannot use JetStream.
    public var jetStream: JetStreamLimits?
    /// The subjects that other accounts may import.
    public var exports: [Export] = []
    /// The subjects that the account takes from others.
    public var imports: [Import] = []
    /// The mappings for the publishes of the account's clients.
    public var mappings: [SubjectMapping] = []

    /// Creates an account without limits, exports or imports.
    public init(_ name: AccountName, hasJetStream: Bool = false) {
        self.name = name
        jetStream = hasJetStream ? JetStreamLimits() : nil
    }
}
