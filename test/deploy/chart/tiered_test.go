package chart

import (
	"slices"
	"testing"

	core "k8s.io/api/core/v1"
)

func TestTieredStorage(t *testing.T) {
	podWith := func(tiered any) (core.PodSpec, core.Container) {
		pod := render(t, map[string]any{"tiered": tiered}).nodes.Spec.Template.Spec
		return pod, pod.Containers[0]
	}
	pod, node := podWith(nil)
	if pod.ServiceAccountName != "" || len(node.EnvFrom) > 0 ||
		slices.ContainsFunc(node.Env, func(v core.EnvVar) bool { return v.Name == "IGGY_TIERED_LOCATION" }) {
		t.Errorf("without a store: %+v", pod)
	}

	pod, node = podWith(map[string]any{"location": "s3://logs/a", "secretName": "007", "serviceAccountName": "008", "caSecretName": "009"})
	if pod.ServiceAccountName != "008" || len(node.EnvFrom) != 1 || node.EnvFrom[0].SecretRef.Name != "007" ||
		!slices.Contains(node.Env, core.EnvVar{Name: "IGGY_TIERED_LOCATION", Value: "s3://logs/a"}) ||
		!slices.Contains(node.Env, core.EnvVar{Name: "AWS_CA_BUNDLE", Value: "/etc/whippet/tiered-ca/ca.crt"}) ||
		!mountsVolume(node, "tiered-ca", "/etc/whippet/tiered-ca") ||
		!slices.ContainsFunc(pod.Volumes, func(v core.Volume) bool { return v.Name == "tiered-ca" && v.Secret.SecretName == "009" }) {
		t.Errorf("with S3: %+v", pod)
	}

	pod, node = podWith(map[string]any{"claimName": "010"})
	if !slices.Contains(node.Env, core.EnvVar{Name: "IGGY_TIERED_LOCATION", Value: "/tiered"}) ||
		!mountsVolume(node, "tiered", "/tiered") ||
		!slices.ContainsFunc(pod.Volumes, func(v core.Volume) bool { return v.Name == "tiered" && v.PersistentVolumeClaim.ClaimName == "010" }) {
		t.Errorf("with a volume: %+v", pod)
	}
}

// mountsVolume reports whether a container mounts a whole volume at a path.
func mountsVolume(c core.Container, name, path string) bool {
	return slices.ContainsFunc(c.VolumeMounts, func(m core.VolumeMount) bool {
		return m.Name == name && m.MountPath == path && m.SubPath == ""
	})
}
