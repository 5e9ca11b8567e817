import WiberBase

/// The scrubber's check of a segment's header and footer.
struct SegmentFrame: Sendable {
    /// The expected header.
    var header: SegmentHeader

    /// - Throws: ``LogError/damaged(_:)`` with a repair action for a changed header or footer.
    func check(
        _ reader: inout SegmentReader,
        of group: GroupID,
        _ trailer: SegmentTrailer?,
        sparseInterval: Int
    ) throws(LogError) {
        do throws(LogError) {
            let found = try reader.header()
            guard found == header else {
                throw .damaged([
                    Damage(path: reader.path, offset: 0, what: "the segment header has changed")
                ]
                )
            }
        } catch {
            guard let repairAction = reader.repairAction(of: group, at: 0, with: header.encode())
            else {
                throw error
            }
            throw error.cured(by: repairAction, path: reader.path, offset: 0)
        }
        guard let trailer else { return }
        var isIntact = false
        if let found = try reader.trailer(), found == trailer {
            do throws(LogError) {
                _ = try reader.tables(trailer)
                isIntact = true
            } catch {}  // The rebuild reports the damage.
        }
        if !isIntact {
            throw try FooterRebuild(trailer, header, sparseInterval: sparseInterval).run(&reader)
        }
    }
}
