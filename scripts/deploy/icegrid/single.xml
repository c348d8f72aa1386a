<!--
  One floe node as an IceGrid server. Clients use the proxy Bus/TopicManager.
  Replace Bus and the node names, and set the variables; see docs/migrate/icestorm.md.
-->
<icegrid>
  <application name="Bus">
    <variable name="floe" value="floe"/>
    <variable name="host1" value="127.0.0.1"/>
    <variable name="allow-from" value=""/>

    <server-template id="Floe">
      <parameter name="host"/>
      <icebox id="${application}" exe="${floe}" activation="on-demand">
        <properties>
          <property name="Floe.AllowFrom" value="${allow-from}"/>
        </properties>
        <service name="IceStorm" entry="IceStormService,37:createIceStorm">
          <adapter name="IceStorm.TopicManager" id="${server}.TopicManager" endpoints="default -h ${host}">
            <object identity="${application}/TopicManager" type="::IceStorm::TopicManager"/>
          </adapter>
          <adapter name="IceStorm.Publish" id="${server}.Publish" endpoints="default -h ${host}"/>
          <properties>
            <property name="IceStorm.InstanceName" value="${application}"/>
            <property name="IceStorm.LMDB.Path" value="${service.data}"/>
          </properties>
        </service>
      </icebox>
    </server-template>

    <node name="node1">
      <server-instance template="Floe" host="${host1}"/>
    </node>
  </application>
</icegrid>
