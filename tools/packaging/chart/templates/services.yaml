# For clients: the members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kvd.name" . }}
  labels: {{- include "kvd.labels" . | nindent 4 }}
spec:
  selector: {{- include "kvd.memberLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 2379}
---
# Gives each member its host name, also before it is ready: the members must find each other to become so.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kvd.name" . }}-members
  labels: {{- include "kvd.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "kvd.memberLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
