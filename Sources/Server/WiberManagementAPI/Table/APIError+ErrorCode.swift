package import WiberBase
package import WiberJetStream

extension APIError {
    /// The code under which routes and commands report this error of the JetStream API.
    ///
    /// That API gives some invalid settings the status 500, so its status cannot be passed on.
    package var errorCode: ErrorCode {
        switch code {
        case Self.streamNotFound.code: .noTopic
        case Self.consumerNotFound.code: .noConsumer
        case Self.messageNotFound.code: .noMessage
        case Self.streamNameInUse.code, Self.consumerExists.code: .exists
        case Self.consumerNameInUse.code: .badState
        case Self.unavailable.code: .unknown
        case _ where status == 403: .forbidden
        case _ where status == 404: .notFound
        case _ where status == 429: .overloaded
        case _: .badArguments
        }
    }
}
