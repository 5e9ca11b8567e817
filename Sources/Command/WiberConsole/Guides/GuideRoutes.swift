import HTTPTypes
import Hummingbird
import WiberBase
import WiberGuides
import WiberHTTP
import WiberJSON
import WiberManagementAPI
import WiberSim

/// Serves the stories and the sandboxes (docs/guides.md, "HTTP routes").
struct GuideRoutes: Sendable {
    private static let commandBytesMax = 1_024

    private let stories = StoryCache()
    private let sandboxes = SandboxPool()

    init() {}

    func add(to router: APIRouter) {
        router.respond(to: API.console.guides) { _ in .json(Guide.listJSON) }
        serve(API.console.story, router) {
            .json(try await stories.story(of: Self.guide($0["id"])))
        }
        serve(API.console.openSandbox, router) { call in
            let id = try await call.body(upTo: Self.commandBytesMax).guide
            return .json(try await sandboxes.open(Self.guide(id)), status: .created)
        }
        serve(API.console.commandSandbox, router) { call in
            let command = try await call.bytes(upTo: Self.commandBytesMax)
            let reply = try await sandboxes.perform(command, in: call.name)
            return .json(reply, status: GuideWorker.isFailure(reply) ? .badRequest : .ok)
        }
        router.respond(to: API.console.closeSandbox) { call in
            await sandboxes.close(call.name)
            return Response(status: .noContent)
        }
    }

    /// Adds a handler whose statuses let the viewer tell an ended sandbox from an invalid command.
    private func serve<Body, Reply>(
        _ route: Route<Body, Reply>,
        _ router: APIRouter,
        _ answer: @escaping @Sendable (APICall<Body>) async throws -> Response
    ) {
        router.respond(to: route) { call in
            do {
                return try await answer(call)
            } catch let failure as APIFailure
                where failure.code == .notFound || failure.code == .lost
            {
                return .json(failure.json, status: failure.code == .lost ? .gone : .notFound)
            }
        }
    }

    private static func guide(_ id: String) throws(APIFailure) -> Guide {
        guard let guide = Guide(rawValue: id) else {
            let ids = Guide.allCases.map(\.rawValue).joined(separator: ", ")
            throw APIFailure(.notFound, "Unknown guide: use one of \(ids).")
        }
        return guide
    }
}

extension APIFailure {
    static let noSimulator = APIFailure(
        .unavailable,
        "The simulator did not start or did not answer. The machine may be overloaded. Try again."
    )
}
