import WiberSubject
import Yams

/// The `mappings` section.
extension ConfigurationParser {
    mutating func parseMappings(_ node: Node?) -> [SubjectMapping] {
        guard let node, !node.isNull else { return [] }
        guard let pairs = node.mapping else {
            reader.error(node, "Invalid mappings: expected one `SOURCE: DESTINATION` per line.")
            return []
        }
        return pairs.compactMap { key, value in
            let entries = value.sequence == nil ? [value] : reader.list(value, "mappings") ?? []
            let destinations = entries.compactMap { parseDestination($0) }
            guard let source = reader.text(key, "source of a mapping", limit: 1_024) else {
                return nil
            }
            do throws(SubjectMapping.Invalid) {
                return try SubjectMapping(source, to: destinations)
            } catch {
                let shown = ConfigurationReader.shown(source)
                reader.error(key, "Invalid mapping of '\(shown)': \(error).")
                return nil
            }
        }
    }

    private mutating func parseDestination(_ node: Node) -> SubjectMapping.Destination? {
        guard node.mapping != nil else {
            return destination(node).map { SubjectMapping.Destination($0) }
        }
        let known = ["destination", "weight", "cluster"]
        let fields = reader.fields(node, "a destination", known: known) ?? [:]
        guard let subject = fields["destination"], let share = fields["weight"] else {
            reader.error(node, "A weighted destination needs `destination` and `weight`.")
            return nil
        }
        guard let weight = share.scalar.flatMap({ Quantities.percent($0.string) }) else {
            reader.error(share, "Invalid weight: expected a percentage from 0 to 100.")
            return nil
        }
        let cluster = reader.text(fields["cluster"], "cluster")
        return destination(subject).map {
            SubjectMapping.Destination($0, weight: weight, cluster: cluster)
        }
    }

    private mutating func destination(_ node: Node) -> String? {
        reader.text(node, "destination", limit: 1_024)
    }
}
