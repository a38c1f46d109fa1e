<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.cairn</groupId><artifactId>cairn-parent</artifactId><version>0.10.0</version></parent>
  <artifactId>it-tests</artifactId>
  <description>Whole-system tests: real JVMs, real kernel mounts, real faults.</description>

  <dependencies>
    <dependency><groupId>dev.cairn</groupId><artifactId>node</artifactId><scope>test</scope></dependency>
    <dependency><groupId>dev.cairn</groupId><artifactId>block-actor</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-testkit-typed_${scala.binary}</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.gaul</groupId><artifactId>s3proxy</artifactId><scope>test</scope></dependency>
    <dependency><groupId>com.tngtech.archunit</groupId><artifactId>archunit-junit5</artifactId><scope>test</scope></dependency>
  </dependencies>

  <!-- This module is built last, so it has the checks that concern all modules. -->
  <build>
    <plugins>
      <plugin>
        <groupId>org.codehaus.mojo</groupId><artifactId>exec-maven-plugin</artifactId>
        <executions>
          <execution>
            <id>lint</id>
            <phase>verify</phase>
            <goals><goal>exec</goal></goals>
            <configuration><executable>${project.basedir}/../lint/run</executable></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile>
      <!-- Surefire sees one module at a time, so a misspelt name would pass. -->
      <id>named-tests</id>
      <activation><property><name>test</name></property></activation>
      <build>
        <plugins>
          <plugin>
            <groupId>org.codehaus.mojo</groupId><artifactId>exec-maven-plugin</artifactId>
            <executions>
              <execution>
                <id>-Dtest must name a test that exists</id>
                <phase>test</phase>
                <goals><goal>exec</goal></goals>
                <configuration>
                  <skip>${skipTests}</skip>
                  <executable>sh</executable>
                  <arguments>
                    <argument>-c</argument>
                    <argument>find ../*/target -maxdepth 2 -name 'TEST-*.xml' -newermt ${maven.build.timestamp} | grep -q .</argument>
                  </arguments>
                </configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
