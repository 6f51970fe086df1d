# Three secured nodes. docs/deployment.md has the commands that create the cluster.
apiVersion: v1
kind: Service
metadata: { name: muster }
spec:
  clusterIP: None
  publishNotReadyAddresses: true # members must find each other to become ready
  selector: { app: muster }
  ports: [{ port: 8001 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: muster }
spec:
  serviceName: muster
  replicas: 3
  podManagementPolicy: Parallel # after a full stop, one pod alone has no quorum
  minReadySeconds: 10
  selector: { matchLabels: { app: muster } }
  template:
    metadata: { labels: { app: muster } }
    spec:
      enableServiceLinks: false # Muster reads MUSTER_* variables as flags
      shareProcessNamespace: true # reaps orphaned processes
      terminationGracePeriodSeconds: 45
      securityContext: { fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch }
      containers:
        - name: muster
          image: muster
          command:
            - bash
            - -c
            - |
                until [[ -s /join/token || $HOSTNAME == muster-0 ]]; do sleep 1; done
                flags="--secure --makeMasterOnError"
                [[ -s /join/token ]] && flags="--clusterip muster --token @/join/token"
                exec muster $flags --host 0.0.0.0 --data /data/node --http 8080 \
                  --name $HOSTNAME --advertise $HOSTNAME.muster:8001
          readinessProbe: # HTTP is served on loopback only, out of reach of httpGet
            exec:
              command:
                - bash
                - -c
                - |
                    exec 3<>/dev/tcp/127.0.0.1/8080
                    printf 'GET /readyz HTTP/1.0\r\nHost: 127.0.0.1:8080\r\n\r\n' >&3
                    head -1 <&3 | grep -q ' 200'
          volumeMounts: [{ name: data, mountPath: /data }, { name: join, mountPath: /join }]
      volumes: [{ name: join, secret: { secretName: muster-join, optional: true } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 2Gi } } }
