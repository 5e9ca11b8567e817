/// New values for some settings of a schedule.
package struct ScheduleEdit: RequestDocument {
    package static let example = #"{"cron":"0 4 * * *"}"#

    package let cron, subject, zone, payload, missed, overlap: String?
}
