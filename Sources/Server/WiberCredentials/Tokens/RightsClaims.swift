import WiberAuth
import WiberBase
import WiberNATSProtocol

/// The permissions and limits in a user's JWT, in a template, or in an account's defaults.
struct RightsClaims: Decodable {
    struct Rules: Decodable {
        let allow: [String]?
        let deny: [String]?
    }

    struct Responses: Decodable {
        let max: Int?
        let ttl: Int64?
    }

    struct Period: Decodable {
        let start: String
        let end: String
    }

    /// A list of networks, which version 1 joins with commas.
    struct Networks: Decodable {
        let all: [String]

        init(from decoder: any Decoder) throws {
            let value = try decoder.singleValueContainer()
            let joined = try? value.decode(String.self)
            all =
                try joined?.split { $0 == "," || $0 == " " }.map(String.init)
                ?? value.decode([String].self)
        }
    }

    var pub: Rules?
    var sub: Rules?
    var resp: Responses?
    var subs: Int?
    var data: Int?
    var payload: Int?
    var src: Networks?
    var times: [Period]?
    var timesLocation: String?
    var bearerToken: Bool?
    var proxyRequired: Bool?
    var allowedConnectionTypes: [String]?

    /// Converts the claims; `omittedLimit` stands for a limit that they do not state.
    func rights(omittedLimit: Int? = nil) throws(TokenProblem) -> UserRights {
        try ClaimLimit.rules.check([pub, sub].flatMap { ($0?.allow ?? []) + ($0?.deny ?? []) })
        try ClaimLimit.conditions.check(src?.all)
        try ClaimLimit.conditions.check(times?.map(\.start))
        var rights = UserRights()
        rights.publish = UserRights.Rules(allow: pub?.allow ?? [], deny: pub?.deny ?? [])
        rights.subscribe = UserRights.Rules(allow: sub?.allow ?? [], deny: sub?.deny ?? [])
        rights.responses = resp.map(Self.responses)
        rights.subscriptions = (subs ?? omittedLimit).flatMap { $0 < 0 ? nil : $0 }
        rights.payloadBytes = (payload ?? omittedLimit).flatMap { $0 < 0 ? nil : $0 }
        rights.conditions.isBearer = bearerToken == true
        rights.conditions.networks = src?.all ?? []
        rights.conditions.timeZone = timesLocation == "" ? nil : timesLocation
        for period in times ?? [] {
            guard let start = Self.seconds(period.start), let end = Self.seconds(period.end) else {
                throw TokenProblem("a time of day in the JWT does not have the form 23:59:59")
            }
            rights.conditions.periods.append(UserRights.Period(start: start, end: end))
        }
        if let types = allowedConnectionTypes?.map({ $0.uppercased() }), !types.isEmpty {
            rights.conditions.ports.removeAll {
                !types.contains(Self.connectionType($0))
            }
        }
        // Wiber knows no trusted proxies.
        if proxyRequired == true { rights.conditions.ports = [] }
        return rights
    }

    private static func connectionType(_ port: ClientPort) -> String {
        switch port {
        case .standard: "STANDARD"
        case .webSocket: "WEBSOCKET"
        case .application: "HTTP"
        case .mqtt: "MQTT"
        case .mqttWebSocket: "MQTT_WS"
        case .leaf: "LEAFNODE"
        case .leafWebSocket: "LEAFNODE_WS"
        }
    }

    private static func responses(_ claims: Responses) -> Permissions.Responses {
        var responses = Permissions.Responses()
        if let count = claims.max, count != 0 { responses.count = count < 0 ? .max : count }
        if let time = claims.ttl, time != 0 {
            responses.lifetime = Instant.Span(nanoseconds: UInt64(exactly: time) ?? .max)
        }
        return responses
    }

    private static func seconds(_ text: String) -> Int? {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map {
            Int(UInt8($0) ?? 99)
        }
        guard parts.count == 3, parts[0] < 24, parts[1] < 60, parts[2] < 60 else { return nil }
        return parts[0] * 3_600 + parts[1] * 60 + parts[2]
    }
}

extension UserToken {
    /// Reads a user's JWT that belongs to `account`, or else to the account that has issued it.
    ///
    /// As in nats-server, an omitted limit is zero in version 2, unless an auth callout has issued
    /// the JWT.
    init(
        _ jwt: SignedToken,
        in account: String? = nil,
        fromCallout origin: AccountName? = nil
    ) throws(TokenProblem) {
        guard NKeyText.publicKey.decode(jwt.claims.sub) != nil else {
            throw TokenProblem("the JWT's subject is not a user's public key")
        }
        guard let account = AccountName(account ?? jwt.issuerAccount ?? jwt.claims.iss) else {
            throw TokenProblem("the JWT names no valid account")
        }
        let claims = try jwt.body(RightsClaims.self) ?? RightsClaims()
        self.init(key: jwt.claims.sub, issuer: jwt.claims.iss, account: account)
        (name, tags, calloutAccount) = (jwt.claims.name ?? "", jwt.tags, origin)
        (issuedAt, expiresAt) = (jwt.issuedAt, jwt.expiresAt)
        rights = try claims.rights(omittedLimit: jwt.isVersion1 || origin != nil ? nil : 0)
        isBare =
            !rights.hasPermissions && rights.conditions == UserRights.Conditions()
            && [claims.subs, claims.data, claims.payload].allSatisfy { $0 ?? 0 == 0 }
    }
}
