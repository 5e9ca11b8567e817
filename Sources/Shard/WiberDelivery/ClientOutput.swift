package import WiberBase

/// The connection to the frontend's ``MessageOutlet``, through which messages reach NATS clients.
package final class ClientOutput {
    /// The frontend, which is built after this layer and connected before any event.
    package unowned var outlet: (any MessageOutlet)?

    package init() {}

    /// The way to the clients of one account.
    package subscript(account: AccountName) -> AccountOutput {
        AccountOutput(output: self, account: account)
    }

    /// Returns whether a message of this size may be sent now; only a large one may have to wait.
    package func hasSpace(for length: Int) -> Bool {
        length <= MessageSize.large || outlet?.hasSpace(forLarge: length) != false
    }
}
