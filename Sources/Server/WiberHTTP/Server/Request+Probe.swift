import HTTPTypes
import HummingbirdCore

extension Request {
    /// Whether this is a health probe whose sender has added no work, such as a login.
    ///
    /// The check needs no router, because routing a long path is itself work.
    var isPlainProbe: Bool {
        guard let target = head.path, target.utf8.count <= 128, headers[.authorization] == nil,
            headers[.cookie] == nil
        else { return false }
        return HealthRoutes.paths.contains(String(target.prefix { $0 != "?" }))
    }
}
