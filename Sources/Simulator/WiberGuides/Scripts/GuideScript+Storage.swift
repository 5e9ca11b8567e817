/// The storage story: a power cut, then the repair of a corrupt entry.
extension GuideScript {
    func tellStorage() throws(GuideError) {
        let (began, leader, _) = try opening()
        try say(
            at: began,
            "Memory forgets, disks remember",
            """
            Each node appends new entries to a file called the write-ahead log. Watch how an entry \
            changes as it moves from memory to disk.
            """
        ) { $0.stored.isEmpty }
        let appended = try wait(for: .appended, of: "A", after: publish("A", through: leader))
        try say(
            at: appended,
            "First in memory",
            """
            \(appended.node) has message A, but only in memory. Even after a write, the operating \
            system may keep the data in memory for many seconds.
            """,
            rule: .volatile
        ) { $0.nodes(with: "A", .memory) == [leader] }
        let synced = try wait(for: .synced, on: leader, of: "A", after: appended)
        try say(
            at: synced,
            "Then on disk",
            """
            \(synced.node) has called fsync, which returns once the disk has stored the data. The \
            entry includes a checksum: a fingerprint of its bytes.
            """
        ) { $0.nodes[leader].state(of: "A") == .durable }
        let answer = try wait(for: .acknowledged, of: "A", after: synced)
        try say(
            at: answer,
            "OK is a promise",
            """
            A majority has synced A, so the client gets OK. Next, the worst case will test that \
            promise.
            """
        ) { $0.nodes(with: "A", .durable, .committed).count >= 2 }
        try tellPowerCut(leader: leader)
    }

    private func tellPowerCut(leader: Int) throws(GuideError) {
        let sent = try publish("B", through: leader)
        run.holdDisks()
        let copied = try wait(for: .replicated, of: "B", after: sent)
        try say(
            at: copied,
            "B is on its way",
            """
            A second message has reached \(copied.node). No disk has finished writing it, and the \
            client is still waiting.
            """,
            rule: .volatile
        ) {
            $0.nodes(with: "B", .durable, .committed).isEmpty
                && $0.nodes(with: "B", .memory).count >= 2
        }
        let cut = try cause(.powerCut, pause: 3) {
            run.stop(Array(run.nodeIndexes), cuttingPower: true)
        }
        try say(
            at: cut,
            "The whole data center loses power",
            """
            Everything in memory is gone, including B. That breaks no promise: the client never \
            got OK for B, and knows that it must retry.
            """
        ) { $0.nodes.allSatisfy { $0.role == .down && $0.labels == "A" } }
        let back = try cause(.restarted) { run.nodeIndexes.forEach(run.restart) }
        let recovered = try wait(for: .committed, of: "A", after: back)
        try say(
            at: recovered,
            "A has survived",
            """
            The nodes restart, read their write-ahead logs and elect \(recovered.node). The \
            acknowledged message is still there.
            """,
            rule: .of(.recovered)
        ) { $0.nodes(.leader) == [recovered.nodeIndex] && $0.nodes.allSatisfy { $0.labels == "A" } }
        try tellCorruption()
    }

    private func tellCorruption() throws(GuideError) {
        try store("B")
        let victim = run.nodeIndexes.first { $0 != run.leader } ?? 0
        let flipped = try cause(.corrupted, pause: 200) { try run.corrupt(victim) }
        try say(
            at: flipped,
            "A disk goes bad",
            """
            The client has sent B again. Then one bit of A flips on the disk of \(flipped.node). \
            The disk reports no error.
            """
        ) { $0.nodes(with: "A", .corrupt) == [victim] && $0.stored == "AB" }
        try cause(.crashed) { run.stop([victim], cuttingPower: false) }
        let again = try cause(.restarted) { run.restart(victim) }
        let found = try wait(for: .damageFound, on: victim, after: again)
        try say(
            at: found,
            "The checksum reveals it",
            """
            \(found.node) restarts and reads its log. The bytes of A no longer match their \
            checksum, so it asks the other nodes for a copy.
            """
        ) { $0.nodes(.repairing) == [victim] && $0.nodes(with: "A", .corrupt) == [victim] }
        let repaired = try wait(for: .repaired, on: victim, after: found)
        try say(
            at: repaired,
            "Repaired from a replica",
            """
            \(repaired.node) has an intact A again, and no operator was needed. Later, committed \
            entries move from the write-ahead log to segment files, which are checked and repaired \
            in the same way.
            """
        ) { $0.nodes(with: "A", .durable, .committed).count == 3 }
    }
}
