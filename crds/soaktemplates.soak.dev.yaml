# Generated from crates/api by `cargo xtask generate`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: soaktemplates.soak.dev
spec:
  group: soak.dev
  names:
    categories:
    - soak
    kind: SoakTemplate
    plural: soaktemplates
    shortNames:
    - st
    singular: soaktemplate
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=='Ready')].status
      name: Ready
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
        description: SoakTemplate contains fields that several SoakRuns share. Runs refer to it with templateRef and set its parameters.
        properties:
          spec:
            anyOf:
            - required:
              - runSpec
            - required:
              - run
            description: Specification of a template.
            properties:
              parameters:
                description: Parameters that runs can set.
                items:
                  description: Parameter that runs can set.
                  properties:
                    default:
                      description: Value for runs that don't set the parameter. If unset, all runs must set it.
                      maxLength: 16384
                      nullable: true
                      type: string
                    description:
                      description: Description of the parameter for users of the template.
                      maxLength: 1024
                      nullable: true
                      type: string
                    enum:
                      description: Accepted values. If unset, all values of the type are accepted.
                      items:
                        type: string
                      maxItems: 64
                      type: array
                    maximum:
                      description: Maximum value, for the types `Integer`, `Number` and `Duration`.
                      maxLength: 32
                      nullable: true
                      type: string
                    minimum:
                      description: Minimum value, for the types `Integer`, `Number` and `Duration`.
                      maxLength: 32
                      nullable: true
                      type: string
                    name:
                      description: Name of the parameter. All fields in `runSpec` can contain its value as `${params.NAME}`.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                      type: string
                    rule:
                      description: CEL condition on `value` that must be true. `value` is a number for the types `Integer` and `Number`, otherwise a string.
                      maxLength: 1024
                      minLength: 1
                      nullable: true
                      type: string
                    type:
                      default: String
                      description: 'Type of the value: `String` (default), `Integer`, `Number`, `Boolean` or `Duration`.'
                      enum:
                      - String
                      - Integer
                      - Number
                      - Boolean
                      - Duration
                      type: string
                    values:
                      description: 'Removed: use enum.'
                      items:
                        type: string
                        x-kubernetes-preserve-unknown-fields: true
                      type: array
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                  - name
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              run:
                description: 'Removed: use runSpec.'
                type: object
                x-kubernetes-preserve-unknown-fields: true
              runSpec:
                description: Fields of the runs, as in the spec of a `SoakRun`. A field that a run sets replaces the field of the template. Only runs can set `serviceAccountName`, `suspend`, `resumeToken`, `abort`, `dryRun`, `rerunToken` and `ttlAfterFinished`.
                type: object
                x-kubernetes-preserve-unknown-fields: true
            type: object
          status:
            description: Status of a template.
            nullable: true
            properties:
              conditions:
                default: []
                description: Condition `Ready`, which is true if runs can use the template.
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
              observedGeneration:
                default: -1
                description: Generation of the spec that the conditions describe, or -1 if the template was not reconciled yet.
                format: int64
                type: integer
            type: object
        required:
        - spec
        title: SoakTemplate
        type: object
    served: true
    storage: true
    subresources:
      status: {}
