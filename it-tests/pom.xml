<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.cairn</groupId><artifactId>cairn-parent</artifactId><version>0.3.0</version></parent>
  <artifactId>it-tests</artifactId>
  <description>Whole-system tests: real JVMs, real kernel mounts, real faults.</description>
  <properties>
    <!-- One JVM runs all these tests, and many of them keep whole volumes in memory. -->
    <cairn.test.heap>3g</cairn.test.heap>
  </properties>

  <dependencies>
    <dependency><groupId>dev.cairn</groupId><artifactId>node</artifactId><scope>test</scope></dependency>
    <dependency><groupId>dev.cairn</groupId><artifactId>block-actor</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-testkit-typed_${scala.binary}</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.gaul</groupId><artifactId>s3proxy</artifactId><scope>test</scope></dependency>
    <!-- The server's handler knows classes of it, whatever is behind the server. -->
    <dependency><groupId>org.apache.jclouds.api</groupId><artifactId>s3</artifactId><scope>test</scope></dependency>
    <dependency><groupId>com.tngtech.archunit</groupId><artifactId>archunit-junit5</artifactId><scope>test</scope></dependency>
  </dependencies>

  <profiles>
    <profile>
      <!-- What depends on the bridge runs a second time with requests by io_uring, in ./test all. -->
      <id>both-transports</id>
      <build>
        <plugins>
          <plugin>
            <artifactId>maven-surefire-plugin</artifactId>
            <executions>
              <execution>
                <id>io-uring</id>
                <phase>test</phase>
                <goals><goal>test</goal></goals>
                <configuration>
                  <includes>
                    <include>dev/cairn/it/posix/*Test.java</include>
                    <include>dev/cairn/it/StreamTest.java</include>
                    <include>dev/cairn/it/KillLoopTest.java</include>
                  </includes>
                  <excludes>
                    <exclude>dev/cairn/it/posix/DifferentialTest.java</exclude>
                    <exclude>dev/cairn/it/posix/MountOptionsTest.java</exclude>
                  </excludes>
                  <reportNameSuffix>io-uring</reportNameSuffix>
                  <systemPropertyVariables>
                    <cairn.transport>io-uring</cairn.transport>
                    <cairn.kills>1</cairn.kills>
                  </systemPropertyVariables>
                </configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
