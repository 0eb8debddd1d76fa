# What Apache Kafka answered. Written by `make conformance RECORD=1`.
InitializeShareGroupState:
  nothing in it: []
ReadShareGroupState:
  nothing in it: []
WriteShareGroupState:
  nothing in it: []
DeleteShareGroupState:
  nothing in it: []
ReadShareGroupStateSummary:
  nothing in it: []
