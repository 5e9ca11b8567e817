package import WiberBase

/// The system account, which answers `$SYS` requests and announces clients.
package protocol SystemAPI: AnyObject {
    /// Takes a request of a client, and returns `false` if no node answers its subject.
    ///
    /// `importer` is the account whose import has led the request into `account`, if one has.
    func take(
        _ message: NATSPublish,
        in account: AccountName,
        from session: Session,
        importer: AccountName?
    ) -> Bool

    /// Takes a request that another node has addressed to this one.
    func receive(_ message: NATSPublish, in account: AccountName)

    /// Announces a client that has sent its first CONNECT.
    func connected(_ session: Session)

    /// Records a connection that is closing, and returns the call that announces its end.
    func willClose(_ session: Session, _ reason: CloseReason?) -> () -> Void

    /// Answers the waiting requests that are due, at the end of a turn.
    func resume()

    /// Publishes the statistics that are due, about once a second.
    func sweep()
}
