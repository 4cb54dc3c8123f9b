# PIPELINE DEFINITION
# Name: prices
# Inputs:
#    houses: int [Default: 200.0]
#    least: float [Default: 0.9]
#    note: str [Default: 'deployed']
components:
  comp-condition-2:
    dag:
      tasks:
        deploy:
          cachingOptions: {}
          componentRef:
            name: comp-deploy
          inputs:
            artifacts:
              model:
                componentInputArtifact: pipelinechannel--train-model
            parameters:
              note:
                componentInputParameter: pipelinechannel--note
          taskInfo:
            name: deploy
        report:
          cachingOptions:
            enableCache: true
          componentRef:
            name: comp-report
          dependentTasks:
          - deploy
          inputs:
            parameters:
              text:
                taskOutputParameter:
                  outputParameterKey: receipt
                  producerTask: deploy
          taskInfo:
            name: report
    inputDefinitions:
      artifacts:
        pipelinechannel--train-model:
          artifactType:
            schemaTitle: system.Model
            schemaVersion: 0.0.1
      parameters:
        pipelinechannel--least:
          parameterType: NUMBER_DOUBLE
        pipelinechannel--note:
          parameterType: STRING
        pipelinechannel--train-Output:
          parameterType: NUMBER_DOUBLE
  comp-condition-3:
    dag:
      tasks:
        report-2:
          cachingOptions:
            enableCache: true
          componentRef:
            name: comp-report-2
          inputs:
            parameters:
              pipelinechannel--train-Output:
                componentInputParameter: pipelinechannel--train-Output
              text:
                runtimeValue:
                  constant: an accuracy of {{$.inputs.parameters['pipelinechannel--train-Output']}}
                    is too low
          taskInfo:
            name: report-2
    inputDefinitions:
      parameters:
        pipelinechannel--least:
          parameterType: NUMBER_DOUBLE
        pipelinechannel--train-Output:
          parameterType: NUMBER_DOUBLE
  comp-condition-branches-1:
    dag:
      tasks:
        condition-2:
          componentRef:
            name: comp-condition-2
          inputs:
            artifacts:
              pipelinechannel--train-model:
                componentInputArtifact: pipelinechannel--train-model
            parameters:
              pipelinechannel--least:
                componentInputParameter: pipelinechannel--least
              pipelinechannel--note:
                componentInputParameter: pipelinechannel--note
              pipelinechannel--train-Output:
                componentInputParameter: pipelinechannel--train-Output
          taskInfo:
            name: condition-2
          triggerPolicy:
            condition: inputs.parameter_values['pipelinechannel--train-Output'] >=
              inputs.parameter_values['pipelinechannel--least']
        condition-3:
          componentRef:
            name: comp-condition-3
          inputs:
            parameters:
              pipelinechannel--least:
                componentInputParameter: pipelinechannel--least
              pipelinechannel--train-Output:
                componentInputParameter: pipelinechannel--train-Output
          taskInfo:
            name: condition-3
          triggerPolicy:
            condition: '!(inputs.parameter_values[''pipelinechannel--train-Output'']
              >= inputs.parameter_values[''pipelinechannel--least''])'
    inputDefinitions:
      artifacts:
        pipelinechannel--train-model:
          artifactType:
            schemaTitle: system.Model
            schemaVersion: 0.0.1
      parameters:
        pipelinechannel--least:
          parameterType: NUMBER_DOUBLE
        pipelinechannel--note:
          parameterType: STRING
        pipelinechannel--train-Output:
          parameterType: NUMBER_DOUBLE
  comp-deploy:
    executorLabel: exec-deploy
    inputDefinitions:
      artifacts:
        model:
          artifactType:
            schemaTitle: system.Model
            schemaVersion: 0.0.1
      parameters:
        note:
          parameterType: STRING
    outputDefinitions:
      parameters:
        receipt:
          parameterType: STRING
  comp-prepare:
    executorLabel: exec-prepare
    inputDefinitions:
      parameters:
        houses:
          parameterType: NUMBER_INTEGER
    outputDefinitions:
      artifacts:
        table:
          artifactType:
            schemaTitle: system.Dataset
            schemaVersion: 0.0.1
  comp-report:
    executorLabel: exec-report
    inputDefinitions:
      parameters:
        text:
          parameterType: STRING
  comp-report-2:
    executorLabel: exec-report-2
    inputDefinitions:
      parameters:
        text:
          parameterType: STRING
  comp-train:
    executorLabel: exec-train
    inputDefinitions:
      artifacts:
        table:
          artifactType:
            schemaTitle: system.Dataset
            schemaVersion: 0.0.1
      parameters:
        tolerance:
          defaultValue: 0.1
          isOptional: true
          parameterType: NUMBER_DOUBLE
    outputDefinitions:
      artifacts:
        model:
          artifactType:
            schemaTitle: system.Model
            schemaVersion: 0.0.1
      parameters:
        Output:
          parameterType: NUMBER_DOUBLE
deploymentSpec:
  executors:
    exec-deploy:
      container:
        args:
        - '{{$.inputs.artifacts[''model''].path}}'
        - '{{$.inputs.parameters[''note'']}}'
        - '{{$.outputs.parameters[''receipt''].output_file}}'
        command:
        - sh
        - -c
        - 'printf "%s: %s\n" "$1" "$(cat "$0")" | tee "$2"'
        image: python:3.12
    exec-prepare:
      container:
        args:
        - --executor_input
        - '{{$}}'
        - --function_to_execute
        - prepare
        command:
        - sh
        - -c
        - "\nif ! [ -x \"$(command -v pip)\" ]; then\n    python3 -m ensurepip ||\
          \ python3 -m ensurepip --user || apt-get install python3-pip\nfi\n\nPIP_DISABLE_PIP_VERSION_CHECK=1\
          \ python3 -m pip install --quiet --no-warn-script-location 'kfp==2.15.2'\
          \ '--no-deps' 'typing-extensions>=3.7.4,<5; python_version<\"3.9\"' && \"\
          $0\" \"$@\"\n"
        - sh
        - -ec
        - 'program_path=$(mktemp -d)


          printf "%s" "$0" > "$program_path/ephemeral_component.py"

          _KFP_RUNTIME=true python3 -m kfp.dsl.executor_main                         --component_module_path                         "$program_path/ephemeral_component.py"                         "$@"

          '
        - "\nimport kfp\nfrom kfp import dsl\nfrom kfp.dsl import *\nfrom typing import\
          \ *\n\ndef prepare(houses: int, table: Output[Dataset]):\n    with open(table.path,\
          \ \"w\") as file:\n        for i in range(houses):\n            size = 50\
          \ + i * 37 % 150\n            print(size, 3 * size + i * 7919 % 41, file=file)\n\
          \    table.metadata[\"rows\"] = houses\n\n"
        image: python:3.12
    exec-report:
      container:
        args:
        - --executor_input
        - '{{$}}'
        - --function_to_execute
        - report
        command:
        - sh
        - -c
        - "\nif ! [ -x \"$(command -v pip)\" ]; then\n    python3 -m ensurepip ||\
          \ python3 -m ensurepip --user || apt-get install python3-pip\nfi\n\nPIP_DISABLE_PIP_VERSION_CHECK=1\
          \ python3 -m pip install --quiet --no-warn-script-location 'kfp==2.15.2'\
          \ '--no-deps' 'typing-extensions>=3.7.4,<5; python_version<\"3.9\"' && \"\
          $0\" \"$@\"\n"
        - sh
        - -ec
        - 'program_path=$(mktemp -d)


          printf "%s" "$0" > "$program_path/ephemeral_component.py"

          _KFP_RUNTIME=true python3 -m kfp.dsl.executor_main                         --component_module_path                         "$program_path/ephemeral_component.py"                         "$@"

          '
        - "\nimport kfp\nfrom kfp import dsl\nfrom kfp.dsl import *\nfrom typing import\
          \ *\n\ndef report(text: str):\n    print(text)\n\n"
        image: python:3.12
    exec-report-2:
      container:
        args:
        - --executor_input
        - '{{$}}'
        - --function_to_execute
        - report
        command:
        - sh
        - -c
        - "\nif ! [ -x \"$(command -v pip)\" ]; then\n    python3 -m ensurepip ||\
          \ python3 -m ensurepip --user || apt-get install python3-pip\nfi\n\nPIP_DISABLE_PIP_VERSION_CHECK=1\
          \ python3 -m pip install --quiet --no-warn-script-location 'kfp==2.15.2'\
          \ '--no-deps' 'typing-extensions>=3.7.4,<5; python_version<\"3.9\"' && \"\
          $0\" \"$@\"\n"
        - sh
        - -ec
        - 'program_path=$(mktemp -d)


          printf "%s" "$0" > "$program_path/ephemeral_component.py"

          _KFP_RUNTIME=true python3 -m kfp.dsl.executor_main                         --component_module_path                         "$program_path/ephemeral_component.py"                         "$@"

          '
        - "\nimport kfp\nfrom kfp import dsl\nfrom kfp.dsl import *\nfrom typing import\
          \ *\n\ndef report(text: str):\n    print(text)\n\n"
        image: python:3.12
    exec-train:
      container:
        args:
        - --executor_input
        - '{{$}}'
        - --function_to_execute
        - train
        command:
        - sh
        - -c
        - "\nif ! [ -x \"$(command -v pip)\" ]; then\n    python3 -m ensurepip ||\
          \ python3 -m ensurepip --user || apt-get install python3-pip\nfi\n\nPIP_DISABLE_PIP_VERSION_CHECK=1\
          \ python3 -m pip install --quiet --no-warn-script-location 'kfp==2.15.2'\
          \ '--no-deps' 'typing-extensions>=3.7.4,<5; python_version<\"3.9\"' && \"\
          $0\" \"$@\"\n"
        - sh
        - -ec
        - 'program_path=$(mktemp -d)


          printf "%s" "$0" > "$program_path/ephemeral_component.py"

          _KFP_RUNTIME=true python3 -m kfp.dsl.executor_main                         --component_module_path                         "$program_path/ephemeral_component.py"                         "$@"

          '
        - "\nimport kfp\nfrom kfp import dsl\nfrom kfp.dsl import *\nfrom typing import\
          \ *\n\ndef train(table: Input[Dataset], model: Output[Model], tolerance:\
          \ float = 0.1) -> float:\n    import json\n    import statistics\n\n   \
          \ rows = [[float(value) for value in line.split()] for line in open(table.path)]\n\
          \    slope, base = statistics.linear_regression(*zip(*rows))\n    with open(model.path,\
          \ \"w\") as file:\n        json.dump({\"slope\": round(slope, 1), \"rows\"\
          : table.metadata[\"rows\"]}, file)\n    return sum(abs(slope * size + base\
          \ - price) < tolerance * price for size, price in rows) / len(rows)\n\n"
        image: python:3.12
        resources:
          accelerator:
            count: '1'
            resourceCount: '1'
            resourceType: nvidia.com/gpu
            type: nvidia.com/gpu
          memoryLimit: 0.512
          resourceMemoryLimit: 512M
pipelineInfo:
  name: prices
root:
  dag:
    tasks:
      condition-branches-1:
        componentRef:
          name: comp-condition-branches-1
        dependentTasks:
        - train
        inputs:
          artifacts:
            pipelinechannel--train-model:
              taskOutputArtifact:
                outputArtifactKey: model
                producerTask: train
          parameters:
            pipelinechannel--least:
              componentInputParameter: least
            pipelinechannel--note:
              componentInputParameter: note
            pipelinechannel--train-Output:
              taskOutputParameter:
                outputParameterKey: Output
                producerTask: train
        taskInfo:
          name: condition-branches-1
      prepare:
        cachingOptions:
          enableCache: true
        componentRef:
          name: comp-prepare
        inputs:
          parameters:
            houses:
              componentInputParameter: houses
        taskInfo:
          name: prepare
      train:
        cachingOptions:
          enableCache: true
        componentRef:
          name: comp-train
        dependentTasks:
        - prepare
        inputs:
          artifacts:
            table:
              taskOutputArtifact:
                outputArtifactKey: table
                producerTask: prepare
        retryPolicy:
          backoffDuration: 0s
          backoffFactor: 2.0
          backoffMaxDuration: 3600s
          maxRetryCount: 2
        taskInfo:
          name: train
  inputDefinitions:
    parameters:
      houses:
        defaultValue: 200.0
        isOptional: true
        parameterType: NUMBER_INTEGER
      least:
        defaultValue: 0.9
        isOptional: true
        parameterType: NUMBER_DOUBLE
      note:
        defaultValue: deployed
        isOptional: true
        parameterType: STRING
schemaVersion: 2.1.0
sdkVersion: kfp-2.15.2
