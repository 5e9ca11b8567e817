package import WiberJSON

/// The routes for the console, its guides and the launcher.
package struct ConsoleAPI: Sendable {
    package let page = Route<NoBody, RawBody>(
        .get,
        "/",
        "Returns the console's page.",
        access: .open,
        options: [.monitoring, .unpublished]
    )
    package let script = Route<NoBody, RawBody>(
        .get,
        "/console.js",
        "Returns the console's script.",
        access: .open,
        options: [.monitoring, .unpublished]
    )
    package let style = Route<NoBody, RawBody>(
        .get,
        "/console.css",
        "Returns the console's style sheet.",
        access: .open,
        options: [.monitoring, .unpublished]
    )
    package let info = Route<NoBody, ConsoleInfo>(
        .get,
        "/api/console",
        "Says which of the console's features are available.",
        access: .readShared,
        options: [.monitoring, .unpublished]
    )
    package let guides = Route<NoBody, GuideList>(
        .get,
        "/api/guides",
        "Lists the guides.",
        access: .readCluster,
        options: .unpublished
    )
    package let story = Route<NoBody, JSONObject>(
        .get,
        "/api/guides/{id}",
        "Returns the timeline of a guide's story.",
        access: .readCluster,
        options: .unpublished
    )
    package let openSandbox = Route<SandboxRequest, JSONObject>(
        .post,
        "/api/sandboxes",
        "Starts a sandbox, and returns the start of its timeline.",
        access: .readCluster,
        options: [.unpublished, .harmless]
    )
    package let commandSandbox = Route<JSONObject, JSONObject>(
        .post,
        "/api/sandboxes/{name}",
        "Runs a command in a sandbox, and returns the new records of its timeline.",
        access: .readCluster,
        options: [.unpublished, .harmless]
    )
    package let closeSandbox = Route<NoBody, NoBody>(
        .delete,
        "/api/sandboxes/{name}",
        "Ends a sandbox.",
        access: .readCluster,
        options: [.unpublished, .harmless]
    )
    package let processes = Route<NoBody, [ProcessReport]>(
        .get,
        "/api/processes",
        "Lists the processes of the launcher's nodes.",
        access: .administer,
        options: [.launcherOnly, .unpublished]
    )
    package let controlProcess = Route<EmptyRequest, Done>(
        .post,
        "/api/processes/{name}/{action}",
        "Starts, stops, kills, pauses, resumes or restarts a node's process.",
        access: .administer,
        options: [.launcherOnly, .unpublished]
    )
}
