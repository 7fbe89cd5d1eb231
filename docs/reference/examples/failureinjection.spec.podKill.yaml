target: {selector: {matchLabels: {app: shop}}}
podKill:
  gracePeriod: 5s                                # or force: true
  evict: true                                    # respects disruption budgets
  withinBudget: true                             # or oneByOne: true
