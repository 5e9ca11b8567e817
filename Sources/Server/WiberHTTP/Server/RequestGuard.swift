import Foundation
import HTTPTypes
package import Hummingbird
import NIOCore
import WiberBase
package import WiberConfig
import WiberManagementAPI
import WiberNodeClient

/// Keeps other websites away from the API, and sets the console's content security policy.
///
/// A foreign page can make a browser send a request, which then has that page's `Origin`. With DNS
/// rebinding the page and the API share an origin, but the request has the page's `Host`.
package struct RequestGuard: RouterMiddleware {
    package typealias Context = BasicRequestContext

    /// Probes and scrapers may use any host name.
    ///
    /// These paths reveal no message contents.
    private static let exemptPaths = HealthRoutes.paths + ["/metrics"]
    /// In place of nats-server, exporters reach these under the name of a container or a service.
    private static let natsPaths = MonitoringRoutes.natsPaths
    private static let policy =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:;"
        + " connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

    let settings: HTTPSettings
    /// Returns the hosts of the cluster's nodes.
    ///
    /// It is called only for a host name that is not otherwise allowed.
    let nodeHosts: @Sendable () async throws -> [String]

    package init(settings: HTTPSettings, nodeHosts: @escaping @Sendable () async throws -> [String])
    {
        self.settings = settings
        self.nodeHosts = nodeHosts
    }

    package func handle(
        _ request: Request,
        context: BasicRequestContext,
        next: (Request, BasicRequestContext) async throws -> Response
    ) async throws -> Response {
        var response: Response
        if let reason = await refusal(of: request, context) {
            response = .failure(.forbidden, reason)
        } else {
            response = try await next(request, context)
        }
        response.headers[.contentSecurityPolicy] = Self.policy
        response.headers[.xContentTypeOptions] = "nosniff"
        return response
    }

    private func refusal(of request: Request, _ context: BasicRequestContext) async -> String? {
        // The exporter of NATS's chart asks for `//varz`.
        let path = context.endpointPath ?? request.uri.path
        if Self.exemptPaths.contains(path) || Caller.current.publicPage != nil { return nil }
        let authority = request.head.authority?.lowercased() ?? ""
        let host = Self.host(in: authority)
        if Self.natsPaths.contains(path) {
            // A container's name has no dot, unlike every name that a website can have.
            let isContainer = !host.contains(".") && request.headers[.origin] == nil
            if settings.isMonitoringOnlyWithoutUsers || isContainer { return nil }
        }
        let isCommand =
            HTTPField.Name(NodeHTTPClient.commandHeader).flatMap { request.headers[$0] } != nil
        guard await isKnown(host) || isCommand else {
            return "Unknown host '\(host.prefix(255))'. Use an IP address, or add this name to"
                + " http.allowed_hosts in the configuration, or pass it to `wiber serve"
                + " --allowed-host`."
        }
        guard let origin = request.headers[.origin]?.lowercased() else { return nil }
        let source = origin.firstRange(of: "://").map { String(origin[$0.upperBound...]) } ?? ""
        // A reverse proxy may replace Host, so its public name is accepted as an origin too.
        guard !source.isEmpty, source == authority || isAllowed(Self.host(in: source)) else {
            return "Requests from other websites are refused. If this is your reverse proxy, add"
                + " its name to http.allowed_hosts in the configuration."
        }
        // Browsers send Origin with every change, and other clients do not.
        let isChange = ![.get, .head].contains(request.method)
        let isHarmless = MatchedRoute(request, context).options.contains(.harmless)
        guard isChange, settings.console != .enabled, !isHarmless else { return nil }
        return "The console cannot make changes, because http.console is"
            + " \(settings.console.rawValue). Use the `wiber` command instead."
    }

    private func isKnown(_ host: String) async -> Bool {
        let isLiteral = (try? SocketAddress(ipAddress: host, port: 0)) != nil
        if host.isEmpty || isLiteral || host == "localhost" || isAllowed(host) { return true }
        return ((try? await nodeHosts()) ?? []).contains { Self.host(in: $0.lowercased()) == host }
    }

    private func isAllowed(_ host: String) -> Bool {
        settings.allowedHosts.contains { Self.host(in: $0.lowercased()) == host }
    }

    /// The host of `name:port`, `[::1]:port` or a bare address, without a final dot.
    static func host(in authority: String) -> String {
        if authority.hasPrefix("["), let end = authority.firstIndex(of: "]") {
            return String(authority[..<end].dropFirst())
        }
        let hasOneColon = authority.count { $0 == ":" } == 1
        let name = hasOneColon ? authority.prefix { $0 != ":" } : authority[...]
        return String(name.hasSuffix(".") ? name.dropLast() : name)
    }
}
