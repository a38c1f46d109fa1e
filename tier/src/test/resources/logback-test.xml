<configuration>
  <appender name="OUT" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%d{HH:mm:ss.SSS} %-5level %logger{20} %msg%n</pattern></encoder>
  </appender>
  <!-- At the default level, the S3 client logs several pages for each request. -->
  <root level="WARN"><appender-ref ref="OUT"/></root>
</configuration>
