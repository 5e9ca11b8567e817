import WiberBase
package import WiberJetStream
import WiberSettings
import Yams

/// The list `schedules:` of a queue.
extension Declaration.Entry {
    mutating func readSchedules(_ list: Node?, _ reader: inout ConfigurationReader) {
        let known = ["name"] + ScheduleRequest.table.rows.map(\.name)
        for node in reader.list(list, "schedules", limit: ScheduleRequest.countMax) ?? [] {
            guard let fields = reader.fields(node, "a schedule", known: known) else { continue }
            for key in ["name", "cron", "subject"] where fields[key] == nil {
                reader.error(node, "The schedule has no `\(key)`.")
            }
            var settings = ScheduleRequest()
            settings.cron = reader.text(fields["cron"], "cron", limit: 256) ?? ""
            settings.zone = reader.text(fields["zone"], "zone") ?? ""
            settings.subject = reader.text(fields["subject"], "subject", limit: 1_024) ?? ""
            settings.missed =
                reader.choice(fields["missed"], "missed", among: ["once", "skip"]) ?? ""
            settings.overlap =
                reader.choice(fields["overlap"], "overlap", among: ["allow", "skip"]) ?? ""
            settings.payload = fields["payload"]?.scalar?.string ?? ""
            if let payload = fields["payload"], payload.scalar == nil {
                reader.error(payload, "Invalid payload: expected text. Put JSON in quotes.")
            }
            guard let name = reader.text(fields["name"], "name") else { continue }
            if !ScheduleRequest.isValid(name: name) { reader.error(node, ScheduleRequest.nameRule) }
            if schedules.updateValue(settings.normalized, forKey: name) != nil {
                reader.error(node, "Duplicate schedule '\(name)'. Keep only one.")
            }
        }
    }

    var scheduleLines: [String] {
        var lines = schedules.isEmpty ? [] : ["schedules:"]
        for (name, settings) in schedules.sorted(by: { $0.key < $1.key }) {
            let title = "name: \(TopicValue.text(ByteString(name)).yaml)"
            lines += Declaration.item([title] + settings.yamlLines)
        }
        return lines
    }
}

extension ScheduleRequest {
    /// Each setting as a file has it, where `nil` is the default.
    package var yamlFields: [(key: String, value: String?)] {
        let texts = [
            ("cron", cron), ("zone", zone), ("subject", subject), ("payload", payload),
            ("missed", missed), ("overlap", overlap),
        ]
        return texts.map { ($0, $1.isEmpty ? nil : TopicValue.text(ByteString($1)).yaml) }
    }

    /// A line of a file for each setting that differs from its default.
    package var yamlLines: [String] {
        yamlFields.compactMap { field in field.value.map { "\(field.key): \($0)" } }
    }
}
