# Generated from crates/api by `cargo xtask generate`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: soakschedules.soak.dev
spec:
  group: soak.dev
  names:
    categories:
    - soak
    kind: SoakSchedule
    plural: soakschedules
    shortNames:
    - ss
    singular: soakschedule
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.schedule
      name: Schedule
      type: string
    - jsonPath: .spec.timeZone
      name: TimeZone
      type: string
    - jsonPath: .spec.suspend
      name: Suspend
      type: boolean
    - jsonPath: .status['activeRuns','activeCount']
      name: Active
      type: integer
    - jsonPath: .status.lastScheduleTime
      name: Last Schedule
      type: date
    - jsonPath: .status.lastRun.verdict
      name: Last Verdict
      type: string
    - jsonPath: .status.conditions[?(@.type=='Ready')].status
      name: Ready
      type: string
    - jsonPath: .status.nextScheduleTime
      name: Next
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=='Ready')].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: SoakSchedule creates a SoakRun at each scheduled time, as a CronJob creates Jobs.
        properties:
          spec:
            description: Specification of a schedule.
            properties:
              concurrencyPolicy:
                default: Forbid
                description: 'Policy for a scheduled time at which another run is active. `Allow`: both runs are active. `Forbid` (default): the new run waits for the active one. `Replace`: the active run is aborted, and the new one starts after its cleanup.'
                enum:
                - Allow
                - Forbid
                - Replace
                type: string
              failedRunsHistoryLimit:
                default: 5
                description: Number of failed, inconclusive and aborted runs to keep, from 0 to 200. Defaults to 5.
                maximum: 200.0
                minimum: 0.0
                type: integer
              night:
                description: Limits and message of each night. Requires `workloadSelector`.
                nullable: true
                properties:
                  deadline:
                    description: Time after the scheduled one at which the night ends and aborts its active tests, such as `10h`. At the latest, it ends at the next scheduled time.
                    maxLength: 32
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                      rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                  link:
                    description: URL at the end of the message, such as that of the site of `kubectl soak history`.
                    maxLength: 512
                    nullable: true
                    pattern: ^https?://\S+$
                    type: string
                  notifyOnlyChanges:
                    description: Whether the message is sent only if a result differs from that of the previous night.
                    type: boolean
                  parallelism:
                    description: Number of workloads that are tested at the same time, from 1 to 32. Defaults to 1.
                    maximum: 32.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                type: object
              rememberedRuns:
                default: 400
                description: Number of finished runs in the history, from 0 to 1,000. Defaults to 400. The history has the verdict, checks, metrics, parameters and images of each run, also after the run is deleted.
                maximum: 1000.0
                minimum: 0.0
                type: integer
              runTemplate:
                description: Template for the runs.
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
              schedule:
                description: 'Schedule in cron format: minute, hour, day of month, month and day of week, such as `0 22 * * *`. Alternatively, one of `@hourly`, `@daily`, `@midnight`, `@weekly`, `@monthly` and `@yearly`.'
                maxLength: 256
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: must have five fields (minute, hour, day of month, month, day of week), or be @hourly, @daily, @weekly, @monthly or @yearly
                  rule: self.matches('^\\s*(@[a-z]+|\\S+(\\s+\\S+){4})\\s*$')
              serviceAccountName:
                description: Name of the service account whose permissions are used to create, abort and delete runs, in the namespace of the schedule. It needs `create` and `delete` for `soakruns`, and with the policy `Replace` also `patch`.
                maxLength: 253
                minLength: 1
                type: string
              startingDeadline:
                description: Maximum delay of a run after its scheduled time, at least 10s. Later, the run is skipped. Defaults to the next scheduled time. If several scheduled times were missed, only the latest run is created.
                maxLength: 32
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                  rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                - message: must be at least 10s
                  rule: duration(self.replace('d', 'h')) >= duration('10s')
              successfulRunsHistoryLimit:
                default: 3
                description: Number of successful runs to keep, from 0 to 200. Defaults to 3.
                maximum: 200.0
                minimum: 0.0
                type: integer
              suspend:
                default: false
                description: Whether to suspend the schedule. Active runs continue, but no new runs are created.
                type: boolean
              timeZone:
                description: IANA time zone of the schedule, such as `Europe/Berlin`. Defaults to `Etc/UTC`.
                maxLength: 64
                minLength: 1
                nullable: true
                type: string
              workloadSelector:
                description: Labels of the workloads that each scheduled time tests, which is called a night. `{}` selects all. `runTemplate.spec.test` then has no `workloadRef`, and the annotation `soak.dev/test` of a workload overrides its fields.
                properties:
                  matchExpressions:
                    description: Requirements that the labels of the objects must meet.
                    items:
                      properties:
                        key:
                          description: Key of the label.
                          maxLength: 1024
                          type: string
                        operator:
                          description: How the label is compared with the values.
                          enum:
                          - In
                          - NotIn
                          - Exists
                          - DoesNotExist
                          type: string
                        values:
                          description: Values for `In` and `NotIn`.
                          items:
                            maxLength: 1024
                            type: string
                          maxItems: 32
                          type: array
                      required:
                      - key
                      - operator
                      type: object
                    maxItems: 32
                    type: array
                  matchLabels:
                    additionalProperties:
                      maxLength: 1024
                      type: string
                    description: Labels that the objects must have.
                    maxProperties: 32
                    type: object
                type: object
            required:
            - runTemplate
            - schedule
            - serviceAccountName
            type: object
          status:
            description: Status of a schedule.
            nullable: true
            properties:
              active:
                description: Active runs. At most 32 are listed.
                items:
                  description: Run that has not finished.
                  properties:
                    name:
                      description: Name of the run.
                      type: string
                    scheduledAt:
                      description: Scheduled time of the run. Unset if a user created the run with `kubectl soak trigger`.
                      format: date-time
                      nullable: true
                      type: string
                    uid:
                      description: UID of the run.
                      type: string
                  required:
                  - name
                  - uid
                  type: object
                maxItems: 32
                type: array
              activeCount:
                default: 0
                description: Number of active runs.
                minimum: 0.0
                type: integer
              activeRuns:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              calendar:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              conditions:
                default: []
                description: Condition `Ready`, which is false if the next run can't be created or would fail immediately. The operator validates the run when the schedule changes, but not when its `SoakTemplate` changes.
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
              consecutiveFailures:
                default: 0
                description: Number of consecutive runs that did not succeed. Runs that the policy `Replace` aborted don't count.
                minimum: 0.0
                type: integer
              handledUntil:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              history:
                description: Index of the history, which `kubectl soak history` prints.
                properties:
                  existingRuns:
                    description: Run attempts that have an entry and still exist, as `UID/ATTEMPT`.
                    items:
                      type: string
                    maxItems: 1000
                    type: array
                  expiredRuns:
                    description: UIDs of the latest successful runs that the history limit has deleted. They remain in `baseline.lastRuns` until a user deletes all runs.
                    items:
                      type: string
                    maxItems: 40
                    type: array
                  pages:
                    description: ConfigMaps with the entries, oldest first.
                    items:
                      description: Immutable ConfigMap with a part of the history.
                      properties:
                        digest:
                          description: Digest of its content. Users can write ConfigMaps, but not this status.
                          type: string
                        name:
                          description: Name of the ConfigMap.
                          type: string
                        runs:
                          description: Number of runs that it adds to the history.
                          minimum: 0.0
                          type: integer
                        until:
                          description: Time at which the latest of its runs was created.
                          format: date-time
                          type: string
                      required:
                      - digest
                      - name
                      - runs
                      - until
                      type: object
                    maxItems: 128
                    type: array
                type: object
              lastProcessedTime:
                description: Time up to which all scheduled times are processed. Their runs were created or skipped.
                format: date-time
                nullable: true
                type: string
              lastRun:
                description: Run that finished last.
                nullable: true
                properties:
                  finishedAt:
                    description: Time at which the run finished.
                    format: date-time
                    nullable: true
                    type: string
                  name:
                    description: Name of the run.
                    type: string
                  verdict:
                    description: 'Final phase of the run: `Succeeded`, `Failed`, `Inconclusive` or `Aborted`.'
                    enum:
                    - Pending
                    - Validating
                    - SettingUp
                    - Running
                    - CoolingDown
                    - CleaningUp
                    - Succeeded
                    - Failed
                    - Inconclusive
                    - Aborted
                    type: string
                required:
                - name
                - verdict
                type: object
              lastScheduleTime:
                description: Scheduled time of the latest run.
                format: date-time
                nullable: true
                type: string
              lastSuccessfulTime:
                description: Time at which the latest successful run finished.
                format: date-time
                nullable: true
                type: string
              nextScheduleTime:
                description: Next scheduled time, or the earliest one that is due and has no run yet. Unset while the schedule is suspended or invalid.
                format: date-time
                nullable: true
                type: string
              night:
                description: Current or latest night of a schedule with `workloadSelector`.
                nullable: true
                properties:
                  earlierNights:
                    description: Start times of the 13 nights before this one, oldest first.
                    items:
                      format: date-time
                      type: string
                    maxItems: 13
                    type: array
                  finishedAt:
                    description: Time from which each workload has its result.
                    format: date-time
                    nullable: true
                    type: string
                  id:
                    description: End of the names of its runs.
                    type: string
                  ignoresSuspension:
                    description: Whether a user has triggered the night while the schedule was suspended.
                    type: boolean
                  isNotified:
                    description: Whether its message was sent, or isn't needed.
                    type: boolean
                  scheduledAt:
                    description: Scheduled time. Unset if a user has triggered the night.
                    format: date-time
                    nullable: true
                    type: string
                  startedAt:
                    description: Time at which the workloads were selected.
                    format: date-time
                    type: string
                  workloads:
                    default: []
                    description: Workloads that the selector matches, in the order of their turns.
                    items:
                      description: Result of one workload.
                      properties:
                        earlierStates:
                          description: States in the earlier nights, oldest first. Empty for a new workload.
                          items:
                            description: State of a workload in a night.
                            enum:
                            - Waiting
                            - Starting
                            - Running
                            - Succeeded
                            - Failed
                            - NotTested
                            - NotReached
                            - LeftOut
                            type: string
                          maxItems: 13
                          type: array
                        errors:
                          description: Up to 4 errors that are not fixed yet.
                          items:
                            description: Error that is not fixed yet.
                            properties:
                              id:
                                description: ID of the finding.
                                type: string
                              since:
                                description: Start of the night that has found it.
                                format: date-time
                                type: string
                            required:
                            - id
                            - since
                            type: object
                          maxItems: 4
                          type: array
                        fixed:
                          description: IDs of the errors that this night has found to be fixed.
                          items:
                            type: string
                          maxItems: 4
                          type: array
                        hasLeftFault:
                          description: Whether its test couldn't revert a fault.
                          type: boolean
                        lastStartedAt:
                          description: Time at which its latest test started, in any night.
                          format: date-time
                          nullable: true
                          type: string
                        message:
                          description: First new error or else the first error, with its fix, or the reason why the workload has no verdict.
                          type: string
                        state:
                          description: 'State in this night: `Waiting`, `Starting`, `Running`, `Succeeded`, `Failed`, `NotTested`, `NotReached` or `LeftOut`.'
                          enum:
                          - Waiting
                          - Starting
                          - Running
                          - Succeeded
                          - Failed
                          - NotTested
                          - NotReached
                          - LeftOut
                          type: string
                        warnings:
                          description: IDs of up to 4 warnings of its latest verdict.
                          items:
                            type: string
                          maxItems: 4
                          type: array
                        workloadRef:
                          description: Workload that the selector matches.
                          properties:
                            apiVersion:
                              description: 'API version of the workload: `apps/v1` or `argoproj.io/v1alpha1`. Defaults to that of the kind.'
                              nullable: true
                              pattern: ^(apps/v1|argoproj.io/v1alpha1)$
                              type: string
                            kind:
                              description: Kind of the workload.
                              enum:
                              - Deployment
                              - StatefulSet
                              - DaemonSet
                              - Rollout
                              type: string
                            name:
                              description: Name of the workload.
                              maxLength: 253
                              minLength: 1
                              pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                              type: string
                          required:
                          - kind
                          - name
                          type: object
                      required:
                      - state
                      - workloadRef
                      type: object
                    maxItems: 250
                    type: array
                required:
                - id
                - startedAt
                type: object
              observedGeneration:
                default: -1
                description: Generation of the spec that the status describes, or -1 if the schedule was not reconciled yet.
                format: int64
                type: integer
              observedSchedule:
                description: Schedule and time zone to which `lastProcessedTime` refers.
                maxLength: 512
                type: string
              observedTrigger:
                description: ID of the latest night that a user has triggered.
                nullable: true
                type: string
              pendingRun:
                description: Run that the operator is about to create.
                nullable: true
                properties:
                  name:
                    description: Name of the run.
                    type: string
                  scheduledAt:
                    description: Scheduled time of the run.
                    format: date-time
                    type: string
                required:
                - name
                - scheduledAt
                type: object
              starting:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              triedGeneration:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              validatedGeneration:
                default: -1
                description: Latest generation whose run template the API server has accepted. Defaults to -1.
                format: int64
                type: integer
            type: object
        required:
        - spec
        title: SoakSchedule
        type: object
        x-kubernetes-validations:
        - message: metadata.name must have at most 50 characters
          rule: self.metadata.name.size() <= 50
    served: true
    storage: true
    subresources:
      status: {}
