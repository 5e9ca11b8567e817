"""The SQS API, with the SDKs of AWS and with job frameworks."""
