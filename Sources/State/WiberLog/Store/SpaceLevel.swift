/// How much free space the file system has, as far as it changes what the log store may create.
public enum SpaceLevel: Sendable {
    /// The creation of a WAL file is not expected to fail.
    case ample
    /// Only flush jobs create WAL files.
    ///
    /// A log job that failed to create one would block the entries that free space.
    case short
    /// Only the emergency space is left, so a WAL file is created only for entries that wait.
    case exhausted
}
