<icegrid>
  <application name="Bus">
    <server-template id="Service">
      <parameter name="n"/>
      <icebox id="Bus${n}" exe="${exe}" activation="on-demand" user="root" deactivation-timeout="5">
        <property name="Ice.Admin.Endpoints" value="tcp -p 999${n}"/>
        <property name="Ice.Admin.InstanceName" value="Box"/>
        <service name="IceStorm" entry="IceStormService,${version}:createIceStorm">
          <adapter name="IceStorm.TopicManager" id="${server}.TopicManager" endpoints="tcp" replica-group="Managers"/>
          <adapter name="IceStorm.Publish" id="${server}.Publish" endpoints="tcp" replica-group="Publishers"/>
          <property name="IceStorm.InstanceName" value="Bus"/>
          <property name="IceStorm.LMDB.Path" value="${service.data}"/>
          <target name="view">
            <property name="IceMX.Metrics.V.GroupBy" value="id"/>
          </target>
        </service>
      </icebox>
    </server-template>
    <replica-group id="Managers">
      <object identity="Bus/TopicManager" type="::IceStorm::TopicManager"/>
    </replica-group>
    <replica-group id="Publishers"/>
    <node name="node">
      <server-instance template="Service" n="1"/>
    </node>
  </application>
</icegrid>
