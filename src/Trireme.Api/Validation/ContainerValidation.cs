namespace Trireme.Api.Validation;

/// <summary>The containers of a pod, given its volumes by name.</summary>
internal sealed class ContainerValidation(Place pod, Dictionary<string, Place> volumes)
{
    private const string NotEphemeral = "cannot be set for an Ephemeral Container";
    private readonly HashSet<string> _names = [];
    private readonly HashSet<string> _hostPorts = [];
    private readonly HashSet<string> _claims = [.. pod["resourceClaims"].Items.Select(claim => claim["name"].Text)];

    public void Validate()
    {
        pod["containers"].Require();
        Claims(pod["resources"]["claims"]);
        foreach (var container in pod["containers"].Items)
        {
            Common(container);
            Restart(container, isInit: false);
            Hooks(container);
        }

        foreach (var container in pod["initContainers"].Items)
        {
            // They run one at a time.
            _hostPorts.Clear();
            Common(container);
            Restart(container, isInit: true);
            if (container["restartPolicy"].Text == "Always")
            {
                Hooks(container);
            }
            else
            {
                container.Each(["lifecycle", "livenessProbe", "readinessProbe", "startupProbe"], field => field.Forbid("may not be set for init containers without restartPolicy=Always"));
            }
        }

        pod["ephemeralContainers"].Items.ForEach(c => c.Each(["targetContainerName"], target => target.NotFoundIf(!_names.Contains(target.Text))));
        foreach (var container in pod["ephemeralContainers"].Items)
        {
            Common(container);
            container.Each(["ports", "lifecycle", "livenessProbe", "readinessProbe", "startupProbe", "resizePolicy", "restartPolicy", "restartPolicyRules"], field => field.Forbid(NotEphemeral));
            container["resources"].Forbid(NotEphemeral, container["resources"].Count > 0);
            container["volumeMounts"].Items.ForEach(mount => mount.Each(["subPath", "subPathExpr"], field => field.Forbid(NotEphemeral)));
        }
    }

    private void Common(Place container)
    {
        container["name"].Require(NameRules.Dns1123Label);
        container["name"].DuplicateIf(!_names.Add(container["name"].Text));
        container["image"].Require();
        container["imagePullPolicy"].OneOfSchema();
        container["terminationMessagePolicy"].OneOf("File", "FallbackToLogsOnError");
        Ports(container["ports"]);
        Mounts(container);
        Resize(container["resizePolicy"]);
        Claims(container["resources"]["claims"]);
        EnvironmentValidation.Validate(container, volumes);
        ResourceValidation.Requirements(container["resources"], ResourceValidation.ContainerResource);
        SecurityValidation.Container(container["securityContext"], pod);
    }

    private void Ports(Place ports)
    {
        ports.RequireUnique("name");
        foreach (var port in ports.Items)
        {
            port["name"].CheckIfSet(NameRules.PortName);
            _ = port["containerPort"].RequiredIf(port["containerPort"].Number is null or 0) && port["containerPort"].Port();
            port["protocol"].OneOfSchema();
            if (port["hostPort"] is { Number: not (null or 0) } host)
            {
                var key = $"{port["protocol"].Text}/{port["hostIP"].Text}/{host.Number}";
                host.Port();
                host.InvalidIf(pod["hostNetwork"].IsTrue && host.Differs(port["containerPort"]), "must match `containerPort` when `hostNetwork` is true");
                host.With(key).DuplicateIf(!_hostPorts.Add(key));
            }
        }
    }

    private void Mounts(Place container)
    {
        var mounts = container["volumeMounts"];
        mounts.Repeated(mount => mount["mountPath"].Text).ForEach(mount => mount["mountPath"].InvalidIf(true, "must be unique"));
        foreach (var mount in mounts.Items)
        {
            mount.RequireAll("name", "mountPath");
            mount["name"].NotFoundIf(!volumes.ContainsKey(mount["name"].Text));
            mount["subPathExpr"].InvalidIf(mount["subPath"].IsSet && mount["subPathExpr"].IsSet, "subPathExpr and subPath are mutually exclusive");
            var unnumbered = mount.At(mounts);
            var (propagation, recursive) = (unnumbered["mountPropagation"], unnumbered["recursiveReadOnly"]);
            unnumbered.Each(["subPath", "subPathExpr"], Checks.RelativePath);
            propagation.OneOfSchema();
            propagation.ForbiddenIf(
                propagation.Text == "Bidirectional" && !container["securityContext"]["privileged"].IsTrue, "Bidirectional mount propagation is available only to privileged containers");
            if (recursive.OneOf("Disabled", "Enabled", "IfPossible") && recursive.Text != "Disabled")
            {
                recursive.Forbid("may only be specified when readOnly is true", !mount["readOnly"].IsTrue);
                recursive.Forbid("may only be specified when mountPropagation is None or not specified", propagation.Text is not ("" or "None"));
            }
        }

        if (container["volumeDevices"] is { IsSet: true } devices)
        {
            Devices(devices, mounts);
        }
    }

    private void Devices(Place devices, Place mounts)
    {
        devices.Forbid("when `hostUsers` is false", pod["hostUsers"].IsFalse);
        Array.ForEach(["name", "devicePath"], field => devices.Repeated(device => device[field].Text).ForEach(device => device[field].InvalidIf(true, "must be unique")));
        foreach (var device in devices.Items)
        {
            device.RequireAll("name", "devicePath");
            device["devicePath"].InvalidIf(device["devicePath"].Text.Split('/').Contains(".."), "can not contain backsteps ('..')");
            if (device["name"].NotFoundIf(!volumes.TryGetValue(device["name"].Text, out var volume)))
            {
                device["name"].InvalidIf(volume.Given("persistentVolumeClaim", "ephemeral") is [], "can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode");
            }
        }

        Apart(devices, "name", mounts, "name", "in volumeMounts");
        Apart(mounts, "name", devices, "name", "in volumeDevices");
        Apart(devices, "devicePath", mounts, "mountPath", "as a path in volumeMounts");
        Apart(mounts, "mountPath", devices, "devicePath", "as a path in volumeDevices");

        static void Apart(Place these, string field, Place those, string theirs, string where)
        {
            var taken = those.Items.Select(item => item[theirs].Text).ToHashSet();
            these.Items.ForEach(item => item[field].InvalidIf(taken.Contains(item[field].Text), "must not already exist " + where));
        }
    }

    private void Claims(Place claims)
    {
        claims.Repeated(claim => (claim["name"].Text, claim["request"].Text)).ForEach(claim => claim["name"].At(claim).DuplicateIf(true));
        foreach (var claim in claims.Items)
        {
            claim["request"].CheckIfSet(NameRules.Dns1123Label);
            if (claim.RequiredIf(claim["name"].IsEmpty) && !_claims.Contains(claim["name"].Text))
            {
                var known = _claims.Count == 0 ? " which is empty" : ": " + string.Join(", ", _claims.Take(32).Order(StringComparer.Ordinal));
                claim.Add(FieldError.NotFound(claim.Path, claim["name"].Value, "must be one of the names in pod.spec.resourceClaims" + known));
            }
        }
    }

    private void Resize(Place policies)
    {
        policies.Repeated(policy => policy["resourceName"].Text).ForEach(policy => policy["resourceName"].At(policy).DuplicateIf(true));
        foreach (var policy in policies.Items)
        {
            var (resource, restart) = (policy["resourceName"].At(policies), policy["restartPolicy"].At(policies));
            _ = resource.Require() && resource.OneOf("cpu", "memory");
            _ = restart.Require() && restart.OneOf("NotRequired", "RestartContainer");
            restart.InvalidIf(pod["restartPolicy"].Text == "Never" && restart.Text != "NotRequired", "must be 'NotRequired' when pod `restartPolicy` is 'Never'");
        }
    }

    /// <summary>KEP-5307. The rules of an init container without a policy are not looked at.</summary>
    private static void Restart(Place container, bool isInit)
    {
        var (policy, rules) = (container["restartPolicy"], container["restartPolicyRules"]);
        policy.OneOf("Always", "Never", "OnFailure");
        if (!policy.RequiredIf(rules.IsSet && !policy.IsSet, "must specify restartPolicy when restart rules are used") && isInit)
        {
            return;
        }

        var restartsAll = !container.Version.Lacks("RestartAllContainersOnContainerExits");
        if (!rules.Forbid("restartPolicyRules are not allowed for init containers with restart policy Always", !restartsAll && isInit && policy.Text == "Always"))
        {
            return;
        }

        rules.MaxItems(20);
        foreach (var rule in rules.Items)
        {
            rule["action"].With(rule["action"].Text).OneOf(restartsAll ? ["Restart", "RestartAllContainers"] : ["Restart"]);
            if (rule["exitCodes"] is var codes && codes.Require("must be specified"))
            {
                codes["operator"].With(codes["operator"].Text).OneOf("In", "NotIn");
                codes["values"].MaxItems(255);
            }
        }
    }

    private void Hooks(Place container)
    {
        container["lifecycle"].Each(["postStart", "preStop"], Handler);
        foreach (var name in container.Given("livenessProbe", "readinessProbe", "startupProbe"))
        {
            var probe = container[name];
            var grace = probe["terminationGracePeriodSeconds"];
            Handler(probe);
            probe.NoneNegative("initialDelaySeconds", "timeoutSeconds", "periodSeconds", "successThreshold", "failureThreshold");
            grace.Positive("must be greater than 0");
            grace.InvalidIf(name == "readinessProbe" && grace.IsSet, "must not be set for readinessProbes");
            probe["successThreshold"].InvalidIf(name != "readinessProbe" && probe["successThreshold"].Number != 1, "must be 1");
        }
    }

    private void Handler(Place handler)
    {
        var given = handler.Given("exec", "httpGet", "tcpSocket", "grpc", "sleep");
        if (!handler.RequiredIf(given.Count == 0, "must specify a handler type"))
        {
            return;
        }

        given[1..].ForEach(extra => handler[extra].Forbid("may not specify more than 1 handler type"));
        var (action, grace) = (handler[given[0]], pod["terminationGracePeriodSeconds"].Number);
        _ = given[0] switch
        {
            "exec" => action["command"].Require(),
            "sleep" => action["seconds"].At(action).InvalidIf(
                action["seconds"].Number < 0 || action["seconds"].Number > grace, $"must be non-negative and less than terminationGracePeriodSeconds ({grace})"),
            _ => action["port"].PortOrName(),
        };
        action["scheme"].OneOfSchema();
        foreach (var name in action["httpHeaders"].Items.Select(header => header["name"].At(action["httpHeaders"])))
        {
            name.InvalidIf(
                name.IsEmpty || !name.Text.All(c => char.IsAsciiLetterOrDigit(c) || c == '-'),
                "a valid HTTP header must consist of alphanumeric characters or '-' (e.g. 'X-Header-Name', regex used for validation is '[-A-Za-z0-9]+')");
        }
    }
}
