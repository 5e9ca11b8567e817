import Logging
import NIOCore

/// Keeps a client connected: pings its server, follows its announcements, and replaces it.
struct Supervisor {
    private static let unansweredPingsMax = 2
    /// The silent intervals after which a client that seeks a healthy server tries the others, and
    /// those that it tolerates if none answers.
    private static let seekerPings = (move: 3, max: 7)
    /// The number of rounds of reconnecting that may end with rejected credentials.
    private static let rejectionsMax = 3
    /// How long a move to another server waits for the replies from the old one.
    private static let windDownTime = Duration.seconds(2)
    /// The age at which a link counts as a success, which resets the pauses between attempts.
    private static let stableTime = Duration.seconds(2)

    private let connection: Connection
    private let seeds: [ServerEndpoint]
    private var discovered: [ServerEndpoint] = []
    private var backoff: Backoff
    /// Whether a link was encrypted, after which all later ones must be.
    private var hasUsedTLS = false

    private var options: WiberClient.Options { connection.options }

    init(_ connection: Connection, seeds: [ServerEndpoint]) {
        self.connection = connection
        self.seeds = seeds
        backoff = Backoff(longest: connection.options.reconnectDelayMax)
    }

    /// Makes the first connection, to the first of the given servers that answers.
    mutating func connect() async throws -> Link {
        let link = try await dial(seeds)
        adopt(link)
        return link
    }

    /// Runs until the task is cancelled or reconnecting fails, and then closes the connection.
    mutating func run(startingWith first: Link) async {
        var link = first
        var end = WiberError.clientClosed
        do {
            while true {
                link = try await replacement(for: link)
                adopt(link)
                options.logger.info("reconnected", metadata: ["server": "\(link.endpoint)"])
                connection.events.send(.reconnected(link.server))
            }
        } catch let error as WiberError where error.code != .cancelled {
            end = error
        } catch {}
        link.status.fail(end)
        connection.finish(because: end)
        // Closing a channel does not wait for the peer, and cannot fail.
        try? await link.channel.closeFuture.get()
    }

    private mutating func adopt(_ link: Link) {
        hasUsedTLS = link.status.access { $0.encryption == .on }
        learn(from: link.server)
        connection.attach(link)
    }

    /// Waits until a link has failed or must be left, and returns the next one.
    private mutating func replacement(for link: Link) async throws -> Link {
        let start = ContinuousClock.now
        let next = try await watch(link)
        link.status.fail(WiberError(.disconnected, "The server is shutting down."))
        let error = (link.status.access { $0.failure } ?? .clientClosed).asLoss(of: link)
        connection.detach(because: error)
        options.logger.log(
            level: next == nil ? .warning : .info,
            "disconnected",
            metadata: ["server": "\(link.endpoint)", "reason": "\(error.message)"]
        )
        connection.events.send(.disconnected(error))
        if let next { return next }
        if .now - start > Self.stableTime { backoff.reset() }
        return try await reconnect(after: link.endpoint, lostWith: error)
    }

    /// Returns `nil` when the link has failed, or another link when its server must be left.
    private mutating func watch(_ link: Link) async throws -> Link? {
        var (server, wasLameDuck) = (link.server, false)
        var (reads, unanswered) = (link.status.access { $0.reads }, 0)
        var tick = ContinuousClock.now + options.pingInterval
        while true {
            if server.isLameDuck {
                if !wasLameDuck { connection.events.send(.lameDuck) }
                wasLameDuck = true
            }
            let isUnfit = server.isCutOff || unanswered == Self.seekerPings.move
            if server.isLameDuck || options.seeksHealthyServer && isUnfit,
                let next = try await move(from: link)
            {
                return next
            }
            _ = try await link.status.wait(until: tick) { status in
                status.failure != nil || status.server != server ? true : nil
            }
            let status = link.status.access { $0 }
            server = status.server ?? server
            learn(from: server)
            if status.failure != nil { return nil }
            guard .now >= tick else { continue }
            tick = .now + options.pingInterval
            unanswered = status.reads == reads ? unanswered + 1 : 0
            reads = status.reads
            if unanswered
                > (options.seeksHealthyServer ? Self.seekerPings.max : Self.unansweredPingsMax)
            {
                link.status.fail(WiberError(.timeout, "The server does not answer pings."))
            } else if unanswered > 0 {
                connection.ping()
            }
        }
    }

    /// Connects to another server before it leaves the old one; `nil` if there is none.
    private mutating func move(from link: Link) async throws -> Link? {
        let others = candidates(last: link.endpoint).dropLast()
        guard options.reconnectTimeout != .zero, !others.isEmpty else { return nil }
        try await backoff.pause()
        // If no other server answers, the old one is still the best.
        guard let next = try? await dial(Array(others), skipsUnfit: true) else { return nil }
        // The move continues if the old server fails meanwhile.
        try? await connection.windDown(link, until: .now + Self.windDownTime)
        return next
    }

    private mutating func reconnect(
        after lost: ServerEndpoint,
        lostWith error: WiberError
    ) async throws
        -> Link
    {
        let deadline = options.reconnectTimeout.map { ContinuousClock.now + $0 }
        var (failure, rejections) = (error, 0)
        while deadline.map({ .now < $0 }) ?? true {
            try await backoff.pause(until: deadline)
            do {
                return try await dial(candidates(last: lost))
            } catch let attempt as WiberError where attempt.code != .cancelled {
                options.logger.debug("cannot reconnect", metadata: ["reason": "\(attempt.message)"])
                if attempt.code == .authenticationFailed { rejections += 1 }
                guard rejections < Self.rejectionsMax else { throw attempt }
                let text = "\(error.message) \(attempt.message)"
                failure = WiberError(.disconnected, text, cause: attempt)
            }
        }
        throw failure
    }

    /// All known servers in random order, except that the given one comes last.
    private func candidates(last: ServerEndpoint) -> [ServerEndpoint] {
        Set(seeds + discovered).subtracting([last]).shuffled() + [last]
    }

    private func dial(_ endpoints: [ServerEndpoint], skipsUnfit: Bool = false) async throws -> Link
    {
        var failure = WiberError(.cannotConnect, "")
        var reasons: [String] = []
        for endpoint in endpoints {
            let security = try security(for: endpoint)
            do {
                let link = try await Link(to: endpoint, security, for: connection)
                let isUnfit =
                    link.server.isLameDuck || options.seeksHealthyServer && link.server.isCutOff
                guard skipsUnfit, isUnfit else { return link }
                link.status.fail(.clientClosed)
            } catch let error as WiberError where error.code != .cancelled {
                reasons.append("Cannot connect to \(endpoint): \(error.message)")
                // A refusal says more than another server that is down.
                if error.code == .authenticationFailed || error.code == .tlsFailed {
                    (failure.code, failure.cause) = (error.code, error)
                } else if failure.problem == nil {
                    failure.cause = error
                }
            }
        }
        failure.message = reasons.prefix(5).joined(separator: " ")
        if let problem = failure.problem { failure.message += " \(problem.advice)" }
        throw failure
    }

    /// A cluster may announce addresses although its certificates list only a shared name.
    ///
    /// The certificate of such a server may list its address or the name of the first given server.
    private func security(for endpoint: ServerEndpoint) throws -> LinkSecurity {
        let borrowsName = endpoint.host.isIPLiteral && !seeds.contains(endpoint)
        let host = (borrowsName ? seeds[0] : endpoint).host
        return try LinkSecurity(options, host: host, requiresTLS: hasUsedTLS)
    }

    private mutating func learn(from server: ServerDetails) {
        let endpoints = server.cluster.compactMap { ServerEndpoint($0[...]) }
        guard options.discoversServers, !endpoints.isEmpty, Set(endpoints) != Set(discovered) else {
            return
        }
        discovered = endpoints
        connection.events.send(.discovered(endpoints.map(\.description)))
    }
}
