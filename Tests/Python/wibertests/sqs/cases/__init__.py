"""The cases of the conformance suite. Each function `case_NAME` gets a `Site`, and runs beside the others."""
