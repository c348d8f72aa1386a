<!--
  A cluster of three floe nodes as IceGrid servers. Clients use the proxy Bus/TopicManager.
  Replace Bus and the node names, and set the variables; see docs/migrate/icestorm.md.
-->
<icegrid>
  <application name="Bus">
    <variable name="floe" value="floe"/>
    <variable name="host1" value="127.0.0.1"/>
    <variable name="host2" value="127.0.0.1"/>
    <variable name="host3" value="127.0.0.1"/>
    <variable name="allow-from" value=""/>
    <variable name="insecure" value=""/>

    <server-template id="Floe-HA">
      <parameter name="node-id"/>
      <parameter name="host"/>
      <icebox id="${application}${node-id}" exe="${floe}" activation="on-demand">
        <properties>
          <property name="Floe.AllowFrom" value="${allow-from}"/>
          <property name="Floe.Insecure" value="${insecure}"/>
        </properties>
        <service name="IceStorm" entry="IceStormService,37:createIceStorm">
          <adapter name="IceStorm.TopicManager" id="${server}.TopicManager" endpoints="default -h ${host}"
                   replica-group="Bus.TopicManager"/>
          <adapter name="IceStorm.Publish" id="${server}.Publish" endpoints="default -h ${host}"
                   replica-group="Bus.Publish"/>
          <adapter name="IceStorm.Node" id="${server}.Node" endpoints="default -h ${host}"/>
          <properties>
            <property name="IceStorm.NodeId" value="${node-id}"/>
            <property name="IceStorm.InstanceName" value="${application}"/>
            <property name="IceStorm.LMDB.Path" value="${service.data}"/>
          </properties>
        </service>
      </icebox>
    </server-template>

    <replica-group id="Bus.TopicManager">
      <object identity="${application}/TopicManager" type="::IceStorm::TopicManager"/>
    </replica-group>
    <replica-group id="Bus.Publish"/>

    <node name="node1">
      <server-instance template="Floe-HA" node-id="1" host="${host1}"/>
    </node>
    <node name="node2">
      <server-instance template="Floe-HA" node-id="2" host="${host2}"/>
    </node>
    <node name="node3">
      <server-instance template="Floe-HA" node-id="3" host="${host3}"/>
    </node>
  </application>
</icegrid>
