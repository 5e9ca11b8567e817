import HTTPTypes
import Hummingbird
import NIOCore
package import WiberConfig
package import WiberHTTP
package import WiberManagementAPI

/// Serves the console's page, its bundle and the guides.
package struct ConsoleRoutes: Sendable {
    private let mode: ConsoleInfo.Mode
    private let access: ConsoleAccess
    private let isMonitoringOnly: @Sendable () -> Bool

    /// Creates the routes.
    ///
    /// `isMonitoringOnly` returns whether the port refuses everything but monitoring.
    package init(
        mode: ConsoleInfo.Mode,
        access: ConsoleAccess,
        isMonitoringOnly: @escaping @Sendable () -> Bool = { false }
    ) {
        self.isMonitoringOnly = isMonitoringOnly
        self.mode = mode
        self.access = access
    }

    /// Adds the routes, unless the console is disabled.
    package func add(to router: APIRouter) {
        guard access != .disabled else { return }
        add(API.console.page, Array(ConsoleAssets.page().utf8), as: "text/html", to: router)
        add(API.console.script, ConsoleAssets.script, as: "text/javascript", to: router)
        add(API.console.style, ConsoleAssets.style, as: "text/css", to: router)
        router.respond(to: API.console.info) { _ in
            Self.response(ByteBuffer(bytes: info.json), as: "application/json")
        }
        GuideRoutes().add(to: router)
    }

    private var info: ConsoleInfo {
        ConsoleInfo(
            version: Version.current,
            mode: mode,
            isReadOnly: access == .readOnly,
            isMonitoringOnly: isMonitoringOnly()
        )
    }

    private func add(
        _ route: Route<NoBody, RawBody>,
        _ bytes: [UInt8]?,
        as type: String,
        to router: APIRouter
    ) {
        guard let bytes else { return }
        let body = ByteBuffer(bytes: bytes)
        router.respond(to: route) { _ in Self.response(body, as: type) }
    }

    private static func response(_ body: ByteBuffer, as type: String) -> Response {
        Response(
            status: .ok,
            headers: [.contentType: type + "; charset=utf-8", .cacheControl: "no-cache"],
            body: .init(byteBuffer: body)
        )
    }
}
