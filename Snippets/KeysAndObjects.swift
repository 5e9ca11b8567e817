// Stores keys and objects, and watches a key.

import WiberClient
import WiberEmbedded

func storeKeys(with client: WiberClient) async throws -> KeyValueStore {
    let config = try await client.jetStream.createKeyValueStore(.init(name: "config", history: 5))
    try await config.put("theme", "dark")
    print(try await config.get("theme")?.value.text ?? "not set")
    return config
}

func countVisit(in config: KeyValueStore) async throws {
    while true {
        do {
            if let entry = try await config.get("visits") {
                let visits = try entry.value.decode(Int.self)
                try await config.update("visits", .json(visits + 1), revision: entry.revision)
            } else {
                try await config.create("visits", .json(1))
            }
            break
        } catch let error as WiberError where [.conflict, .alreadyExists].contains(error.code) {
            continue  // Another client has written the key first.
        }
    }
}

func watch(_ config: KeyValueStore) async throws {
    for try await event in try await config.watch("theme").prefix(2) {
        switch event {
        case .change(let entry): print(entry.key, entry.operation, entry.value.text)
        case .caughtUp: print("All existing keys are loaded.")
        }
    }
}

func storeObject(from upload: AsyncStream<[UInt8]>, with client: WiberClient) async throws {
    let files = try await client.jetStream.createObjectStore(.init(name: "files"))
    try await files.put("report.pdf", from: upload)

    if let report = try await files.get("report.pdf") {
        for try await chunk in report {
            print("\(chunk.count) of \(report.info.size) bytes")
        }
    }
}

try await withWiberNode { node in
    let config = try await storeKeys(with: node.client)
    try await countVisit(in: config)
    try await countVisit(in: config)
    try await watch(config)

    let upload = AsyncStream<[UInt8]> { continuation in
        continuation.yield([UInt8](repeating: 7, count: 200_000))
        continuation.finish()
    }
    try await storeObject(from: upload, with: node.client)
}
