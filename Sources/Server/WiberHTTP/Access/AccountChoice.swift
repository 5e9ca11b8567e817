import Foundation
import HTTPTypes
import Hummingbird
import WiberAuth
import WiberBase
import WiberCredentials
import WiberManagementAPI
import WiberNIO
import WiberNode

/// The account in which a request acts: the user's own, or the one in the parameter `account`.
struct AccountChoice {
    /// The value of the parameter that stands for all accounts, which no account can have as a name.
    private static let all = "*"

    /// Whether the user may act in every account, and see the nodes.
    let overseesCluster: Bool
    /// The account to act in, or the one that the request was refused for.
    private(set) var account: AccountName
    /// Whether the request asks for the topics of all accounts.
    private(set) var coversAll = false
    /// The request without the parameter, so that no route needs to know it.
    private(set) var request: Request
    /// The response to send instead of running the route.
    private(set) var refusal: Response?

    /// `user` is `nil` if authentication is off, if the route is open, or if another node asks.
    init(_ request: Request, _ route: MatchedRoute, _ user: User?, _ policy: AccessPolicy) {
        self.request = request
        overseesCluster = user.map(policy.overseesCluster) ?? !policy.protectsData
        account = user?.account ?? .global
        switch route.access.scope {
        case .shared: break
        case .account:
            choose(for: user, mayCoverAll: route.options.contains(.allAccounts))
        case .cluster where overseesCluster: account = .global
        case .cluster: refusal = user.map { Self.confined($0, "concerns the whole cluster") }
        }
    }

    private mutating func choose(for user: User?, mayCoverAll: Bool) {
        let values = takeParameter()
        guard let value = values.first else { return }
        let named = AccountName(value)
        guard values.count == 1, named != nil || value == Self.all && mayCoverAll else {
            let text = "Invalid `account`: give one name, and \(AccountName.rule)."
            refusal = .failure(.badArguments, text)
            return
        }
        guard named != account else { return }
        (account, coversAll) = (named ?? account, named == nil)
        guard !overseesCluster else { return }
        // The answer is the same whether or not the account exists.
        refusal =
            user.map { Self.confined($0, "names another account") }
            ?? .unauthorized(request, "A reload has turned authentication on. Log in.")
    }

    /// Removes every `account` from the query, and returns the decoded values.
    private mutating func takeParameter() -> [String] {
        var fields = request.uri.query?.split(separator: "&") ?? []
        func isChoice(_ field: Substring) -> Bool { field.prefix { $0 != "=" } == "account" }
        let values = fields.filter(isChoice).map { String($0.dropFirst("account=".count)) }
        guard !values.isEmpty else { return [] }
        fields.removeAll(where: isChoice)
        var head = request.head
        head.path = request.uri.path + (fields.isEmpty ? "" : "?" + fields.joined(separator: "&"))
        request = Request(head: head, body: request.body)
        return values.map { $0.removingPercentEncoding ?? "" }
    }

    private static func confined(_ user: User, _ reason: String) -> Response {
        .failure(
            .forbidden,
            "User \(user.name) is confined to the account \(user.account), and this request"
                + " \(reason). Log in as a user of the system account, or as an admin of $G."
        )
    }
}

/// Refuses a chosen account that does not exist, so that a misspelled name creates nothing.
struct UnknownAccountGuard: RouterMiddleware {
    typealias Context = BasicRequestContext

    let host: ShardHost

    func handle(
        _ request: Request,
        context: BasicRequestContext,
        next: (Request, BasicRequestContext) async throws -> Response
    ) async throws -> Response {
        let account = Caller.current.account
        // The stored users of a removed account can still be listed and removed.
        if context.endpointPath?.hasPrefix(API.access.users.row.path) == true,
            host.authenticator.policy.stored.usage(of: account) != StoredUsers.Usage()
        {
            return try await next(request, context)
        }
        if Caller.current.isVisiting, host.authenticator.policy.accounts[account] == nil,
            try await !host.scan({ $0.accountListing() }).contains(account)
        {
            let text = "Account \(account) does not exist. `wiber account ls` lists the accounts."
            return .failure(.noAccount, text)
        }
        return try await next(request, context)
    }
}
