<Server port="-1">
  <Service name="Catalina">
    <Connector port="8080"/>
    <Engine name="Catalina" defaultHost="localhost">
      <Host name="localhost" appBase="/tmp" workDir="/tmp/work" autoDeploy="false" deployOnStartup="false">
        <Context path="" docBase="/tomcat/conf"/>
      </Host>
    </Engine>
  </Service>
</Server>
