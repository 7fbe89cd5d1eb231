# Add your pager or chat to the receiver.
route: {receiver: team, group_by: [alertname]}
receivers: [{name: team}]
