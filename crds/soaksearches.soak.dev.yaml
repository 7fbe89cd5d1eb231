# Generated from crates/api by `cargo xtask generate`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: soaksearches.soak.dev
spec:
  group: soak.dev
  names:
    categories:
    - soak
    kind: SoakSearch
    plural: soaksearches
    singular: soaksearch
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.question
      name: Question
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.progress
      name: Runs
      type: string
    - jsonPath: .status.answer.summary
      name: Answer
      type: string
    - jsonPath: .status.reason
      name: Reason
      type: string
    - jsonPath: .status.message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: SoakSearch starts SoakRuns with changed parameters until it can answer a question, or its budget is spent.
        properties:
          spec:
            description: Specification of a search. Exactly one of `firstBad`, `minimalFaults`, `capacity` and `comparison` is required. The question, `runTemplate` and `confidencePercent` can't be changed.
            properties:
              abort:
                description: Whether to abort the search. Active runs are aborted, and the search ends as `Aborted` after their cleanup.
                type: boolean
              capacity:
                description: Question for the highest load at which a run succeeds.
                nullable: true
                properties:
                  max:
                    description: Highest value, up to 1,000,000,000.
                    maximum: 1000000000.0
                    minimum: 2.0
                    type: integer
                  min:
                    description: Lowest value, with which the search starts.
                    maximum: 1000000000.0
                    minimum: 1.0
                    type: integer
                  parameter:
                    description: Name of the parameter that sets the load, as a whole number.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                    type: string
                  precisionPercent:
                    default: 5
                    description: Accepted gap between the value that holds and the value that fails, from 1 to 100 percent. Defaults to 5.
                    maximum: 100.0
                    minimum: 1.0
                    type: integer
                required:
                - max
                - min
                - parameter
                type: object
                x-kubernetes-validations:
                - message: min must be less than max
                  rule: self.min < self.max
              comparison:
                description: Question whether one version is slower than another.
                nullable: true
                properties:
                  baseline:
                    description: Value of the parameter for the known version.
                    maxLength: 256
                    type: string
                  candidate:
                    description: Value of the parameter for the new version.
                    maxLength: 256
                    type: string
                  checks:
                    description: Names of up to 8 checks of the run whose values are compared. The values must be positive. Higher values are worse, unless the check has only `min`.
                    items:
                      maxLength: 81
                      minLength: 1
                      type: string
                    maxItems: 8
                    minItems: 1
                    type: array
                  pairs:
                    default: 12
                    description: Number of pairs of runs, from 2 to 100. Defaults to 12.
                    maximum: 100.0
                    minimum: 2.0
                    type: integer
                  parameter:
                    description: Name of the parameter that selects the version.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                    type: string
                  placeParameter:
                    description: Name of a parameter that selects one of two copies of the system, with the values `a` and `b`. If set, the runs of a pair are active at the same time, and swap their places in the next pair. Otherwise, they take turns.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                    type: string
                required:
                - baseline
                - candidate
                - checks
                - parameter
                type: object
              confidencePercent:
                default: 95
                description: Probability with which the answer must be right, from 80 to 99 percent. Defaults to 95. `capacity` doesn't use it.
                maximum: 99.0
                minimum: 80.0
                type: integer
              firstBad:
                description: Question for the first value of an ordered list from which a failure occurs. Each run ends at its first failed cycle.
                nullable: true
                properties:
                  parameter:
                    description: Name of the parameter that gets the values.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                    type: string
                  values:
                    description: From 2 to 256 different values in order, such as image tags. The first one is good, and the last one is bad.
                    items:
                      maxLength: 256
                      type: string
                    maxItems: 256
                    minItems: 2
                    type: array
                required:
                - parameter
                - values
                type: object
              maxDuration:
                description: Maximum duration of the search, including the time for which it is suspended. Then its active runs are aborted. Defaults to 24h.
                maxLength: 32
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                  rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                - message: must be longer than 0s
                  rule: self.matches('[1-9]')
              maxRuns:
                default: 200
                description: Maximum number of runs, from 2 to 500. Defaults to 200.
                maximum: 500.0
                minimum: 2.0
                type: integer
              minimalFaults:
                description: Question for the smallest set of injections that causes a failure. Each run ends at its first failed cycle.
                nullable: true
                properties:
                  injections:
                    description: Names of the entries in `injections` of the run that the search can turn off. Defaults to all of them.
                    items:
                      maxLength: 40
                      minLength: 1
                      type: string
                    maxItems: 32
                    type: array
                type: object
              notifications:
                description: Server that is notified when the search has finished. In `body`, the variable `run` describes the search, and `params` is empty.
                nullable: true
                properties:
                  body:
                    description: JSON body of the requests to a webhook. Strings can contain `${...}` with the variables `notification`, `run` and `params`. Defaults to an event in the format `CloudEvents` 1.0.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  secretName:
                    description: 'Name of a Secret in the namespace of the run, which the run''s service account can read. The key `url` has the URL of the server, and the other keys are optional: `token` for a bearer token, or `username` and `password`; `ca.crt` for a private certificate authority; `tls.crt` and `tls.key` for a certificate of the client.'
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                  type:
                    default: Webhook
                    description: 'API of the server: `Webhook` (default) or `Alertmanager`.'
                    enum:
                    - Webhook
                    - Alertmanager
                    type: string
                required:
                - secretName
                type: object
                x-kubernetes-validations:
                - message: body requires the type Webhook
                  rule: '!has(self.body) || !has(self.type) || self.type == ''Webhook'''
              runTemplate:
                description: Template for the runs. Its `serviceAccountName` defaults to that of the search.
                properties:
                  metadata:
                    default: {}
                    description: Labels and annotations of the runs.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations of the runs.
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: Labels of the runs, by which `kubectl soak` can select them for comparisons.
                        type: object
                    type: object
                  spec:
                    description: Spec of the runs, as in a `SoakRun`. `serviceAccountName` defaults to that of the schedule or search.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                required:
                - spec
                type: object
              runsHistoryLimit:
                default: 5
                description: Number of finished runs to keep of each outcome, from 0 to 200. The status keeps the results of all runs. Defaults to 5.
                maximum: 200.0
                minimum: 0.0
                type: integer
              serviceAccountName:
                description: Name of the service account whose permissions are used to create, abort and delete runs, in the namespace of the search. It needs `create`, `patch` and `delete` for `soakruns`.
                maxLength: 253
                minLength: 1
                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                type: string
              suspend:
                description: Whether to suspend the search. Active runs continue, but no new runs start.
                type: boolean
            required:
            - runTemplate
            - serviceAccountName
            type: object
            x-kubernetes-validations:
            - message: exactly one of firstBad, minimalFaults, capacity and comparison is required
              rule: '[has(self.firstBad), has(self.minimalFaults), has(self.capacity), has(self.comparison)].filter(it, it).size() == 1'
            - message: the question, runTemplate and confidencePercent can't be changed; create a new search
              rule: has(self.firstBad) == has(oldSelf.firstBad) && has(self.minimalFaults) == has(oldSelf.minimalFaults) && has(self.capacity) == has(oldSelf.capacity) && (!has(self.firstBad) || self.firstBad == oldSelf.firstBad) && (!has(self.minimalFaults) || self.minimalFaults == oldSelf.minimalFaults) && (!has(self.capacity) || self.capacity == oldSelf.capacity) && (!has(self.comparison) || self.comparison == oldSelf.comparison) && self.confidencePercent == oldSelf.confidencePercent && self.runTemplate == oldSelf.runTemplate
          status:
            description: Status of a search.
            nullable: true
            properties:
              answer:
                description: Best answer so far. It is only certain enough if the search has succeeded.
                nullable: true
                properties:
                  fails:
                    description: Lowest load that fails.
                    minimum: 0.0
                    nullable: true
                    type: integer
                  failure:
                    description: Failure that `firstBad` and `minimalFaults` follow. Other failures don't count.
                    nullable: true
                    type: string
                  faults:
                    description: Smallest set of injections that is known to fail.
                    items:
                      type: string
                    type: array
                  firstBad:
                    description: Most probable first bad value.
                    nullable: true
                    type: string
                  holds:
                    description: Highest load that holds.
                    minimum: 0.0
                    nullable: true
                    type: integer
                  probabilities:
                    description: Probability of each value to be the first bad one. The first entry is the probability that all values behave the same.
                    items:
                      format: double
                      type: number
                    type: array
                  probability:
                    description: Probability that the answer to `firstBad` or `minimalFaults` is right, from 0 to 1.
                    format: double
                    nullable: true
                    type: number
                  ratios:
                    description: Ratios of the compared checks.
                    items:
                      description: Value of a check with the candidate, divided by that with the baseline.
                      properties:
                        check:
                          description: Name of the check.
                          type: string
                        high:
                          description: Upper end of the confidence interval.
                          format: double
                          type: number
                        low:
                          description: Lower end of the confidence interval.
                          format: double
                          type: number
                        ratio:
                          description: Geometric mean over all pairs.
                          format: double
                          type: number
                      required:
                      - check
                      - high
                      - low
                      - ratio
                      type: object
                    type: array
                  slower:
                    description: Whether the candidate is worse than the baseline in any check. Set after the last pair.
                    nullable: true
                    type: boolean
                  summary:
                    description: Answer in a few words.
                    type: string
                type: object
              blockedSince:
                description: Time since which an error prevents the next run.
                format: date-time
                nullable: true
                type: string
              checks:
                description: Checks whose values the search keeps.
                items:
                  description: Check whose values a search keeps.
                  properties:
                    max:
                      description: Largest allowed value.
                      format: double
                      nullable: true
                      type: number
                    min:
                      description: Smallest allowed value.
                      format: double
                      nullable: true
                      type: number
                    name:
                      description: Name of the check.
                      type: string
                    unit:
                      description: Unit of its values, such as `s`. Empty for plain numbers.
                      type: string
                  required:
                  - name
                  type: object
                type: array
              conditions:
                default: []
                description: Conditions `Succeeded`, `Completed`, `Reconciling` and `Stalled`.
                items:
                  description: Condition of an object, in the format of `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      description: Time at which `status` last changed.
                      format: date-time
                      type: string
                    message:
                      description: Human-readable description of the cause.
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      default: -1
                      description: Generation of the spec that the condition describes, or -1 if it is unknown.
                      format: int64
                      type: integer
                    reason:
                      description: Machine-readable reason in CamelCase.
                      maxLength: 128
                      type: string
                    status:
                      description: 'Status of the condition: `True`, `False` or `Unknown`.'
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    type:
                      description: Type of the condition, such as `Succeeded`.
                      maxLength: 64
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 4
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              finishedAt:
                description: Time at which the search finished.
                format: date-time
                nullable: true
                type: string
              injections:
                description: Names of the injections that the search turns on and off.
                items:
                  type: string
                type: array
              message:
                default: ''
                description: Current activity, or the result in one sentence.
                type: string
              notificationPending:
                description: Whether the receiver has not accepted the notification about the result yet.
                type: boolean
              observedGeneration:
                default: -1
                description: Generation of the spec that the status describes, or -1 if the search was not reconciled yet.
                format: int64
                type: integer
              phase:
                default: Pending
                description: Phase of the search. `Succeeded`, `Inconclusive`, `Failed` and `Aborted` are final.
                enum:
                - Pending
                - Running
                - Succeeded
                - Inconclusive
                - Failed
                - Aborted
                type: string
              progress:
                default: ''
                description: Number of finished runs, and the maximum number, such as `12/200`.
                type: string
              question:
                default: ''
                description: 'Kind of the question: `FirstBad`, `MinimalFaults`, `Capacity` or `Comparison`.'
                type: string
              reason:
                default: ''
                description: Machine-readable reason for the phase, in CamelCase.
                type: string
              runs:
                description: All runs, oldest first, including the deleted ones.
                items:
                  description: Run of a search.
                  properties:
                    candidate:
                      description: 'Subject of the run. `firstBad`: index of the value. `minimalFaults`: one bit for each entry in `injections`, starting with the lowest. `capacity`: the load. `comparison`: 0 for the baseline, 1 for the candidate.'
                      minimum: 0.0
                      type: integer
                    cause:
                      description: Step and reason of the failure, or why the run was skipped.
                      type: string
                    cleanCycles:
                      description: Number of cycles before the failure, or of all successful ones.
                      minimum: 0.0
                      type: integer
                    created:
                      description: Whether the operator has observed the run. Such a run is never created again.
                      type: boolean
                    name:
                      description: Name of the run.
                      type: string
                    outcome:
                      description: Meaning of a finished run for its search.
                      enum:
                      - Succeeded
                      - Failed
                      - Skipped
                      nullable: true
                      type: string
                    skipReason:
                      description: Machine-readable reason why the run was skipped, in CamelCase.
                      nullable: true
                      type: string
                    values:
                      additionalProperties:
                        format: double
                        type: number
                      description: Values of the checks in `status.checks`, by name.
                      type: object
                  required:
                  - candidate
                  - name
                  type: object
                type: array
              startedAt:
                description: Time at which the operator first reconciled the search.
                format: date-time
                nullable: true
                type: string
              templateDigest:
                description: Digest of the run template, together with its `SoakTemplate`. Set after the validation.
                nullable: true
                type: string
            type: object
            x-kubernetes-map-type: atomic
        required:
        - spec
        title: SoakSearch
        type: object
        x-kubernetes-validations:
        - message: metadata.name must have at most 50 characters
          rule: self.metadata.name.size() <= 50
    served: true
    storage: true
    subresources:
      status: {}
